package cursors

import (
	"bytes"
	"fmt"

	"github.com/laurocaetano/foxtail/resp/wire"
)

// AddCounts writes a reply of FT.INFO, with the cursors of this node added to its cursor_stats. The engine cannot
// count them, because cursors are not part of the replicated state. An error reply is written unchanged.
//
// A cursor that was opened through an alias counts in index_total only under that alias.
func (s *Store) AddCounts(reply []byte, db int, index []byte, w Writer) {
	stats := valueOf(reply, "cursor_stats")
	if stats == nil {
		w.Raw(reply)
		return
	}

	name, _, _ := bytes.Cut(bytes.TrimPrefix(valueOf(reply, "index_name"), []byte("+")), []byte("\r\n"))
	now, _ := s.Now()
	var idle, total, ofIndex int
	for id, c := range s.byID {
		// byID lists a cursor under several IDs, of which only the next one is counted.
		isDuplicate := id != c.next
		hasEnded := c.endReason != "" || now >= c.until
		if isDuplicate || c.isPinned() || hasEnded {
			continue
		}
		total++
		if c.fetch == nil {
			idle++
		}
		if c.owner.DB == db && (c.Index == string(index) || c.Index == string(name)) {
			ofIndex++
		}
	}

	// Each call of add writes the reply up to one counter, so the calls must follow the order of the reply.
	add := func(key string, count int) {
		if value := valueOf(stats, key); value != nil {
			w.Raw(reply[:len(reply)-len(value)])
			before, rest := number(value[1:])
			w.Raw(fmt.Appendf(nil, ":%d\r\n", before+count))
			reply = rest
		}
	}
	add("global_idle", idle)
	add("global_total", total)
	add("index_total", ofIndex)
	w.Raw(reply)
}

// valueOf returns the rest of encoded from the value of a key on, or nil if encoded does not begin with a map that has
// the key.
func valueOf(encoded []byte, key string) []byte {
	if len(encoded) == 0 || encoded[0] != '*' && encoded[0] != '%' {
		return nil
	}
	pairs, rest := number(encoded[1:])
	if encoded[0] == '*' {
		pairs /= 2
	}
	for wanted := []byte("+" + key + "\r\n"); pairs > 0; pairs-- {
		if value, found := bytes.CutPrefix(rest, wanted); found {
			return value
		}
		rest = rest[sizeOf(rest, 2):]
	}
	return nil
}

// sizeOf returns the length of the first elements of encoded.
func sizeOf(encoded []byte, elements int) (size int) {
	for range elements {
		var scanner wire.Scanner
		size += scanner.End(encoded[size:])
	}
	return size
}
