package core

import (
	"fmt"
	"math"
)

// CheckIndexes compares each complete search index with one that is made anew from the keys. It is for tests, and takes
// as long as building does. Don't call it during Apply.
func CheckIndexes(e *Engine) error {
	ix := &e.indexes
	ix.isNeeded = true
	defer func() { ix.isNeeded = false }()
	for number := range e.data.dbs {
		for _, def := range ix.catalogOf(number).all() {
			b := ix.at(number, def)
			if b == nil || !ix.isComplete(b) || b.def.state == indexFailed {
				continue
			}
			fresh := newBuiltIndex(b.def, b.space)
			ix.build(fresh, math.MaxInt)
			if searchIndex(b).Digest() != searchIndex(fresh).Digest() ||
				searchIndex(b).Bytes() != searchIndex(fresh).Bytes() {
				return fmt.Errorf("index %q of keyspace %d after entry %d has %+v in %d bytes, a new one %+v in %d",
					b.def.Name, number, e.entry.applied, searchIndex(b).Stats(), searchIndex(b).Bytes(),
					searchIndex(fresh).Stats(), searchIndex(fresh).Bytes())
			}
		}
	}
	return nil
}
