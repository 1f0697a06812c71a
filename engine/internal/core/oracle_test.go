package core

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"slices"
	"sort"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/testhelp/redistest"
)

// oracle is a connection to a real redis-server, the reference for replies.
type oracle struct {
	t    testing.TB
	conn net.Conn
	in   *bufio.Reader
}

// newOracle starts a redis-server for the test. It skips the test if redis-server is not installed.
func newOracle(t testing.TB, proto int) *oracle {
	t.Helper()
	conn, err := redistest.Start(t)()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	o := &oracle{t: t, conn: conn, in: bufio.NewReader(conn)}
	if proto == 3 {
		o.do([][]byte{[]byte("HELLO"), []byte("3")})
	}
	return o
}

// send writes a command without waiting for its answer.
func (o *oracle) send(args [][]byte) {
	var b bytes.Buffer
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, a := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(a), a)
	}
	if _, err := o.conn.Write(b.Bytes()); err != nil {
		o.t.Fatal(err)
	}
}

// do runs a command and returns the bytes of its answer.
func (o *oracle) do(args [][]byte) string {
	o.t.Helper()
	o.send(args)
	return o.receive()
}

func (o *oracle) receive() string {
	o.t.Helper()
	var b bytes.Buffer
	if _, err := readReply(io.TeeReader(o.in, &b), ""); err != nil {
		o.t.Fatalf("redis-server: %v after %q", err, b.Bytes())
	}
	return b.String()
}

type parsedReply struct {
	kind     byte
	text     string
	elements []string // the elements as text; for a map, the key-value pairs
}

func (t parsedReply) String() string {
	if t.elements == nil {
		return fmt.Sprintf("%c%q", t.kind, t.text)
	}
	return fmt.Sprintf("%c[\n %s\n]", t.kind, strings.ReplaceAll(strings.Join(t.elements, "\n"), "\n", "\n "))
}

// readReply parses one RESP reply, byte by byte so that it reads nothing beyond the reply. It sorts the elements of
// each aggregate whose type byte is in sorted.
func readReply(r io.Reader, sorted string) (parsedReply, error) {
	line, err := readLine(r)
	if err != nil {
		return parsedReply{}, err
	}
	if line == "" {
		return parsedReply{}, fmt.Errorf("an empty line")
	}
	t := parsedReply{kind: line[0], text: line[1:]}
	n, _ := strconv.Atoi(t.text)
	switch t.kind {
	case '$', '=':
		if n < 0 {
			return t, nil
		}
		b := make([]byte, n+2)
		_, err = io.ReadFull(r, b)
		t.text = string(b[:n])
		return t, err
	case '*', '~', '%', '>':
		each := 1
		if t.kind == '%' {
			each = 2
		}
		t.elements = []string{}
		for range n {
			var parts []string
			for range each {
				e, err := readReply(r, sorted)
				if err != nil {
					return t, err
				}
				parts = append(parts, e.String())
			}
			t.elements = append(t.elements, strings.Join(parts, " => "))
		}
		if strings.IndexByte(sorted, t.kind) >= 0 {
			sort.Strings(t.elements)
		}
	}
	return t, nil
}

func readLine(r io.Reader) (string, error) {
	var line []byte
	var one [1]byte
	for {
		if _, err := io.ReadFull(r, one[:]); err != nil {
			return "", err
		}
		line = append(line, one[0])
		if bytes.HasSuffix(line, []byte("\r\n")) {
			return string(line[:len(line)-2]), nil
		}
	}
}

// sortReply sorts the elements of the outermost aggregate of a reply, keeping each run of group elements together.
func sortReply(reply string, group int) string {
	if reply == "" || !strings.ContainsRune("*~%", rune(reply[0])) {
		return reply
	}
	if reply[0] == '%' {
		group = 2
	}
	head, rest, _ := strings.Cut(reply, "\n")
	var items []string
	for rest != "" {
		item := ""
		for range group {
			n := replyLen(rest)
			item += rest[:n]
			rest = rest[n:]
		}
		items = append(items, item)
	}
	slices.Sort(items)
	return head + "\n" + strings.Join(items, "")
}

// replyLen is the length of the first reply in s.
func replyLen(s string) int {
	end := strings.IndexByte(s, '\n') + 1
	if end == 0 {
		return len(s)
	}
	n, _ := strconv.Atoi(strings.TrimSpace(s[1:end]))
	switch s[0] {
	case '$', '=':
		if n >= 0 {
			end += n + 2
		}
	case '%':
		n *= 2
		fallthrough
	case '*', '~', '>':
		for range max(n, 0) {
			end += replyLen(s[end:])
		}
	}
	return min(end, len(s))
}
