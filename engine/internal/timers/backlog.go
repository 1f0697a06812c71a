package timers

import "github.com/laurocaetano/foxtail/engine/keyspace"

// These constants limit the work of one Walk.Step. The unit of work is the cost of visiting one short key.
const (
	stepWork     = 8192 // the work of one step, which takes about half a millisecond
	noticeWork   = 4    // the additional work if the visitor acts on the key
	bytesPerWork = 64
)

// Walk visits each key that has expired, or has an expired element, and still waits for its removal. A removal needs a
// commit, whereas a visit is local and much cheaper, so a Walk gets far ahead of the removal. The zero value is at the
// start of the backlog.
type Walk struct {
	positions map[int]*position // by database
}

type position struct{ keys, elements keyspace.DueCursor }

// Step visits the next keys that are due by stateMs, and reports whether more may remain. spaceOf returns the keyspace
// of a database below dbs, or nil. visit reports whether it has acted on the key, and must not change the keyspace.
func (w *Walk) Step(dbs int, spaceOf func(db int) *keyspace.Space, stateMs int64, visit func(key []byte) bool) bool {
	if w.positions == nil {
		w.positions = map[int]*position{}
	}
	work := 0
	count := func(rec keyspace.Record) bool {
		work += 1 + len(rec.Key())/bytesPerWork
		if visit(rec.Key()) {
			work += noticeWork
		}
		return work < stepWork
	}
	for db := 0; db < dbs && work < stepWork; db++ {
		if space := spaceOf(db); space != nil {
			if w.positions[db] == nil {
				w.positions[db] = new(position)
			}
			space.EachDueKey(&w.positions[db].keys, stateMs, count)
			space.EachDueElement(&w.positions[db].elements, stateMs, count)
		}
	}
	return work >= stepWork
}
