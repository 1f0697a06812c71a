package core

import (
	"encoding/binary"
	"hash/crc64"
	"math/rand/v2"
	"strings"
	"testing"
)

// writeAtLevel4 runs a write without raising the level, and returns the reply.
func writeAtLevel4(n *node, words ...string) string {
	var a [][]byte
	for _, word := range words {
		a = append(a, []byte(word))
	}
	n.reply.out = nil
	n.batch.Command(0, a)
	n.batch.SetLevel(4)
	n.apply()
	return strings.TrimSpace(string(n.reply.out))
}

func dumpOf(n *node, key string) string {
	_, payload, _ := strings.Cut(n.doWords("DUMP", key), "\r\n")
	return payload
}

// withShortBackLen converts an uncompressed payload to the form of Redis 8.8. Its only listpack has an element of
// 16,383 bytes, which ends with text.
func withShortBackLen(t *testing.T, payload, text string) string {
	b := []byte(strings.Replace(payload[:len(payload)-8], text+"\x00\xff\xff", text+"\x7f\xff", 1))
	for i := range strings.Index(payload, text) {
		// The listpack's size is in its RDB string, and again in the listpack.
		if size := binary.BigEndian.Uint32(b[i+1:]); b[i] == 0x80 && size == binary.LittleEndian.Uint32(b[i+5:]) {
			binary.BigEndian.PutUint32(b[i+1:], size-1)
			binary.LittleEndian.PutUint32(b[i+5:], size-1)
			sum := ^crc64.Update(^uint64(0), crc64.MakeTable(0x95AC9329AC4BC9B5), b)
			return string(binary.LittleEndian.AppendUint64(b, sum))
		}
	}
	t.Fatal("the payload has no listpack")
	return ""
}

func TestBothTrailingLengthsOfListpacks(t *testing.T) {
	random := make([]byte, 16378)
	if _, err := rand.NewChaCha8([32]byte{}).Read(random); err != nil {
		t.Fatal(err)
	}
	text := string(random)
	for _, tt := range []struct{ write, read []string }{
		{[]string{"RPUSH", "k", text}, []string{"LRANGE", "k", "0", "-1"}},
		{[]string{"XADD", "k", "1-1", "f", text, "g", "last"}, []string{"XREVRANGE", "k", "+", "-"}},
	} {
		old, n := newNode(t), newNode(t)
		writeAtLevel4(old, tt.write...)
		long := dumpOf(old, "k")
		short := withShortBackLen(t, long, text)
		if got := writeAtLevel4(old, "RESTORE", "copy", "0", short); got != "-ERR Bad data format" {
			t.Errorf("%s at level 4: %q", tt.write[0], got)
		}
		for _, payload := range []string{long, short} {
			got := n.doWords("RESTORE", "k", "0", payload, "REPLACE")
			if got != "+OK" || n.doWords(tt.read...) != old.doWords(tt.read...) {
				t.Errorf("%s, payload of %d bytes: %q, or another value", tt.write[0], len(payload), got)
			}
		}
		if dumped := dumpOf(n, "k"); tt.write[0] == "XADD" && (!strings.Contains(dumped, text+"\x7f\xff") ||
			dumped[len(dumped)-10] != 14) {
			t.Error("the DUMP of a stream does not have the form and the version of Redis 8.8")
		}
		n.batch.SetSettings(map[string]string{"repl-redis-version": "8.6"})
		n.apply()
		dumped := dumpOf(n, "k")
		if hasBackLen := strings.Contains(dumped, text+"\x00\xff\xff"); hasBackLen != (tt.write[0] == "XADD") {
			t.Errorf("%s: DUMP has a trailing length: %t", tt.write[0], hasBackLen)
		}
		if got := writeAtLevel4(old, "RESTORE", "copy", "0", dumped); got != "+OK" {
			t.Errorf("%s: level 4 refuses the DUMP of level 5: %q", tt.write[0], got)
		}
	}
}
