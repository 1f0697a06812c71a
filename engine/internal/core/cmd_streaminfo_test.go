package core

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// The lag is the number of entries that a group will still get, and entries-read that of all that were added up to its
// last one. They may be unknown only after XDEL.
func TestConsumerGroupLagCountsUndeliveredEntries(t *testing.T) {
	r := testRand(t)
	progress := regexp.MustCompile(
		`(\d+)-0\r\n\$12\r\nentries-read\r\n[:$](-?\d+)\r\n\$3\r\nlag\r\n([:$]-?\d+)`)
	for round := range tier.Size(200, 1000, 20_000) {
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

// DUMP has when a consumer last got an entry, or that it never has. Without need, its version stays that of Redis 7.0.
func TestDumpKeepsActiveTime(t *testing.T) {
	n := newNode(t)
	for _, step := range []struct {
		line    string
		version byte
	}{
		{"XADD s 1 f v", 10},
		{"XGROUP CREATE s g 0", 10},
		{"XREADGROUP GROUP g busy STREAMS s >", 10},
		{"XREADGROUP GROUP g busy STREAMS s >", 11},
		{"XGROUP DELCONSUMER s g busy", 10},
		{"XGROUP CREATECONSUMER s g idle", 11},
	} {
		n.nowMs += 300
		n.do(args(step.line))
		_, payload, _ := strings.Cut(strings.TrimSuffix(n.do(args("DUMP s")), "\r\n"), "\r\n")
		n.do([][]byte{[]byte("RESTORE"), []byte("t"), []byte("0"), []byte(payload), []byte("REPLACE")})
		got, want := n.do(args("XINFO STREAM t FULL")), n.do(args("XINFO STREAM s FULL"))
		if version := payload[len(payload)-10]; got != want || version != step.version {
			t.Errorf("after %s: version %d\n got %q\nwant %q", step.line, version, got, want)
		}
	}
}
