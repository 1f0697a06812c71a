package core

import (
	"fmt"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Check returns an error if the graph of a vector set breaks an invariant, or if a set needs work and no job would
// come for it (H3). It goes through all keys, and is for tests.
func (l *Links) Check() (err error) {
	for db := range l.data.used {
		space := l.data.dbs[db].space
		if space == nil {
			continue
		}
		known := map[string]bool{}
		for rec := range space.EachUnfinished {
			known[string(rec.Key())] = true
		}
		space.Range(nil, nil, false, func(rec Record) bool {
			set, isSet := rec.Object().(*value.VectorSet)
			if !isSet {
				return true
			}
			if err = set.Index().Check(); err != nil {
				err = fmt.Errorf("%q in database %d: %w", rec.Key(), db, err)
			} else if set.NeedsWork() && !known[string(rec.Key())] {
				err = fmt.Errorf("%q in database %d waits for links, and is forgotten", rec.Key(), db)
			}
			return err == nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// IdentityAt returns the ID of the vector set at a key of database 0, as reported in Change.Set, or 0 if there is no
// such set. It is for tests.
func (l *Links) IdentityAt(key []byte) uint64 {
	for _, space := range l.data.spaces(0) {
		if rec, found := space.Get(key); found {
			if set, isSet := rec.Object().(*value.VectorSet); isSet {
				return set.ID()
			}
		}
	}
	return 0
}
