package core

import (
	"bytes"
	"strings"
	"testing"
)

// A corrupted FUNCTION DUMP payload must either be rejected without any effect, or create libraries that can be dumped,
// restored and written to a snapshot.
func FuzzFunctionRestore(f *testing.F) {
	n := newNode(f)
	n.do([][]byte{[]byte("FUNCTION"), []byte("LOAD"), []byte("#!lua name=l\n" +
		"redis.register_function{function_name='f', callback=function(k, a) return 1 end, flags={'no-writes'}}")})
	payload := functionDumpOf(n)
	f.Add(payload[:len(payload)-dumpFooter])
	f.Fuzz(func(t *testing.T, val []byte) {
		n := newNode(t)
		restore := func(payload []byte) string {
			return n.do([][]byte{[]byte("FUNCTION"), []byte("RESTORE"), payload, []byte("FLUSH")})
		}
		const list = "FUNCTION LIST WITHCODE"
		if got := restore(dumpPayload(10, val)); got != "+OK\r\n" {
			if got[0] != '-' || n.do(args(list)) != "*0\r\n" {
				t.Fatalf("FUNCTION RESTORE answers %q", got)
			}
			return
		}
		is := n.do(args(list))
		n.e = mustRestore(t, snapshotBytes(t, n.e))
		if again := n.do(args(list)); again != is {
			t.Fatalf("restored from a snapshot: %q, was %q", again, is)
		}
		dump := functionDumpOf(n)
		if got := restore(dump); got != "+OK\r\n" || n.do(args(list)) != is {
			t.Fatalf("its own dump: %q", got)
		}
	})
}

func functionDumpOf(n *node) []byte {
	_, rest, _ := strings.Cut(n.do(args("FUNCTION DUMP")), "\r\n")
	return []byte(strings.TrimSuffix(rest, "\r\n"))
}

// An ACL user line must either be rejected, or give a user whose description parses to the same user again.
func FuzzUser(f *testing.F) {
	for _, line := range []string{
		"user default on nopass ~* &* +@all", "user a off >p <q #" + string(bytes.Repeat([]byte("a1"), 32)) +
			" ~k* %R~r %W~w allchannels -@all +get|x (+set ~s*)",
		"user b resetkeys clearselectors sanitize-payload", "user c (",
		"user e %R~* ~a %W~* (~b %RW~*)", "user d +@nosuch",
	} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		u, fault := ParseACLUser(line, nil)
		if fault != "" {
			return
		}
		again, fault := ParseACLUser(u.Describe(), nil)
		if fault != "" || again.Describe() != u.Describe() {
			t.Fatalf("%q is described as %q, which is %q (%s)", line, u.Describe(), again.Describe(), fault)
		}
	})
}
