package core

import (
	"strings"
	"testing"
)

// eventNames records the names of events.
type eventNames []string

func (n *eventNames) Event(ev Event) { *n = append(*n, ev.Name) }

// Change streams record events, and scripts can store replies, so both change only at level 5.
func TestStringResultsThatChangeAtLevel5(t *testing.T) {
	for _, test := range []struct{ command, before, now string }{
		{"SET k 2 PXAT 1", "+OK set expire expired", "+OK del"},
		{"SET none 2 PXAT 1", "+OK set expire expired", "+OK"},
		{"MSETEX 1 k 2 EX 9", ":1 set expire", ":1 expire set"},
		{"INCREX k PXAT 1", "*2 :2 :1 incrby expire expired", "*2 :2 :1 del"},
		{"INCREX k PERSIST", "*2 :2 :1 incrby", "*2 :2 :1 incrby persist"},
		{"INCREX none BYFLOAT 1e-7", "*2 $4 1e-7 $4 1e-7 incrby", "*2 $9 0.0000001 $9 0.0000001 incrbyfloat"},
		{"INCREX k BYFLOAT 1 UBOUND inf", "-ERR value is not a valid float", "*2 $1 2 $1 1 incrbyfloat"},
		{"INCREX k BYINT x", "-ERR value is not an integer or out of range",
			"-ERR Increment is not an integer or out of range"},
		{"OBJECT FREQ k", "-ERR An LFU maxmemory", "-ERR access frequencies differ"},
		{"STRLEN hll", ":21", ":12304"},
	} {
		for level, want := range map[int]string{4: test.before, 5: test.now} {
			n, events := newNode(t), eventNames{}
			n.batch.SetSettings(map[string]string{"hll-sparse-max-bytes": "0"})
			n.batch.Command(0, args("SET k 1 EX 100"))
			n.batch.Command(0, args("PFADD hll a"))
			n.batch.SetLevel(level)
			n.apply()
			n.e.Listen(&events)
			n.reply.out = nil
			n.batch.Command(0, args(test.command))
			n.batch.SetLevel(level)
			n.apply()
			reply := string(n.reply.out)
			n.batch.Command(0, args("EXISTS k none")) // removes an expired key
			n.batch.SetLevel(level)
			n.apply()
			got := strings.Join(append(strings.Fields(reply), events...), " ")
			if got != want && (want[0] != '-' || !strings.HasPrefix(got, want)) {
				t.Errorf("level %d: %s: %q, want %q", level, test.command, got, want)
			}
		}
	}
}
