package wire

import (
	"strings"
	"testing"
)

func TestScannerFindsEndOfEachReply(t *testing.T) {
	replies := []string{
		"+OK\r\n", "-ERR no\r\n", ":1\r\n", "$-1\r\n", "$0\r\n\r\n", "$5\r\na\r\nbc\r\n", "*-1\r\n", "*0\r\n", "*2\r\n*1\r\n$1\r\na\r\n:3\r\n", "_\r\n", ",1.5\r\n", "#t\r\n",
		"(123\r\n", "=6\r\ntxt:ab\r\n", "!5\r\nERR a\r\n", "%1\r\n+a\r\n*1\r\n+b\r\n", "~2\r\n+a\r\n+b\r\n", ">2\r\n+message\r\n$2\r\nhi\r\n", "|1\r\n+ttl\r\n:3\r\n+value\r\n",
	}
	all := strings.Join(replies, "")
	var whole, bytewise Scanner
	in := all
	at := 0
	for _, want := range replies {
		n := whole.End([]byte(in))
		if in[:n] != want {
			t.Fatalf("%q, not %q", in[:n], want)
		}
		in = in[n:]
		for size := 1; ; size++ {
			if n := bytewise.End([]byte(all[at : at+size])); n != 0 {
				if n != size || n != len(want) {
					t.Errorf("%q ends after %d bytes, when there are %d", want, n, size)
				}
				at += size
				break
			}
		}
	}
}
