package tracking

import (
	"fmt"
	"strings"
	"testing"
)

// told is a Receiver that records the invalidations that it gets.
type told []string

func (*told) Proto() int                       { return 3 }
func (t *told) Push(b []byte)                  { *t = append(*t, string(b)) }
func (t *told) Invalidate(keys []byte, _ bool) { *t = append(*t, string(keys)) }

func TestLongKeysAreBounded(t *testing.T) {
	var table *Table
	var evicted []string
	table = NewTable(nil, func(key string) { evicted = append(evicted, key) })
	table.SetKeysMax(4)
	var to told
	c := table.Enable(nil, 1, &to, Mode{})
	long := strings.Repeat("k", 2000)
	for i := range 20 {
		table.NoteKey(c, []byte(fmt.Sprint(long, i)))
	}
	for _, key := range evicted {
		table.Evict([]byte(key))
	}
	if table.bytes > 4*bytesPerKey || table.linked != table.Keys() || table.Keys()+len(to) != 20 {
		t.Errorf("%d bytes, %d keys, %d in the ring, %d invalidations", table.bytes, table.Keys(), table.linked, len(to))
	}
}
