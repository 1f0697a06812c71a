package engine

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
)

// The lag is the number of entries that a group will still get, and entries-read that of all that were added up to its
// last one. They may be unknown only after XDEL.
func TestLagIsTrue(t *testing.T) {
	r := testRand(t)
	progress := regexp.MustCompile(
		`(\d+)-0\r\n\$12\r\nentries-read\r\n[:$](-?\d+)\r\n\$3\r\nlag\r\n([:$]-?\d+)`)
	for round := range repeats(200, 20_000) {
		n, added, deletes := newNode(t), 0, round%2 == 0
		history := []string{"XGROUP CREATE s g 0 MKSTREAM"}
		n.do(args(history[0]))
		for range 40 {
			line := fmt.Sprintf("XREADGROUP GROUP g c COUNT %d STREAMS s >", 1+r.IntN(3))
			switch op := r.IntN(8); {
			case op < 4:
				added++
				line = fmt.Sprintf("XADD s MAXLEN %d %d-0 f v", 1+r.IntN(12), added)
			case op == 4:
				line = fmt.Sprintf("XTRIM s MINID %d", r.IntN(added+2))
			case op == 5 && deletes:
				line = fmt.Sprintf("XDEL s %d-0", added-r.IntN(min(added, 4)+1))
			}
			history = append(history, line)
			n.do(args(line))
			m := progress.FindStringSubmatch(n.do(args("XINFO GROUPS s")))
			last, read, lag := m[1], m[2], m[3]
			left := 0
			if _, err := fmt.Sscanf(n.do(args("XRANGE s ("+last+"-0 +")), "*%d", &left); err != nil {
				t.Fatal(err)
			}
			if lag != ":"+strconv.Itoa(left) && (lag != "$-1" || !deletes) ||
				read != last && (read != "-1" || !deletes && last != "0") {
				t.Fatalf("%q: lag %s with %d left, entries-read %s at %s-0", history, lag, left, read, last)
			}
		}
	}
}
