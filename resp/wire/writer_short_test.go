package wire

import (
	"fmt"
	"strings"
	"testing"
)

// Bulk has a fast path for short strings, which must produce the same bytes for every length and every amount of free
// buffer space.
func TestBulkFastPathIsCorrectAtEverySize(t *testing.T) {
	for _, sizes := range []int{12, 1100} {
		w := NewWriter(nil, 2)
		var want []byte
		for i := range 1100 {
			s := strings.Repeat(string(rune('a'+i%26)), i%sizes)
			w.Bulk([]byte(s))
			w.BulkString(s)
			want = fmt.Appendf(want, "$%d\r\n%s\r\n$%[1]d\r\n%s\r\n", len(s), s)
		}
		var got []byte
		for w.Len() > 0 {
			p := w.Pending()
			got = append(got, p...)
			w.Sent(len(p))
		}
		if string(got) != string(want) {
			t.Errorf("sizes below %d: the output differs", sizes)
		}
	}
}
