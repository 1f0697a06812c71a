package engine

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/search"
)

// The definitions of a database's search indexes are state (indexes_catalog.go). The indexes are not: each node derives
// one for each definition and keyspace (indexes_build.go), and changes it when a command has changed a key.
//
//   - X1 A complete index has the keys of its keyspace as a read sees them: without keys and fields that are past their
//     deadline. It does not matter how the node has come to it.
//   - X2 No query reads an index that is not complete. In Apply, the index is completed first, and the entry may be
//     suspended meanwhile. A read says that it takes long, and its session waits (AwaitsIndex).
//   - X3 No state, no reply in Apply and no price in a script depends on how far a node has built.
//   - X4 An index is for one keyspace.Space and one search.Definition. Whoever replaces either needs to tell nobody:
//     the index is made anew. Whoever changes a key without an event calls update or reset.

// indexes keeps the search indexes of all databases equal to their keys.
type indexes struct {
	used   bool // a database has a definition
	frozen bool // this is a ReadView, whose keys and time never change

	noted    []notedKey // changed, and not indexed anew yet
	keys     []byte     // their names
	document document   // used again for each key

	opt    *Options
	entry  *currentEntry
	data   *dataset
	events *events
}

type notedKey struct {
	number    int  // of its database or part
	from, to  int  // in keys
	byCommand bool // the command has changed fields of a hash, and not their deadline
}

// keyspaceIndexes are the indexes of a database or part.
type keyspaceIndexes struct {
	space   *keyspace.Space // that they were made for
	catalog *catalog
	list    []*builtIndex // as the definitions of the catalog
	bytes   int           // of all; -1: to be counted
}

// catalogOf returns the definitions for a database or part.
func (ix *indexes) catalogOf(number int) *catalog { return ix.data.dbs[shown(number)].catalog }

// set replaces the catalog of a database. The indexes of definitions that stay the same are kept.
func (ix *indexes) set(db int, cat *catalog) {
	ix.data.dbs[db].catalog = cat
	ix.events.setObserved()
	for number := range ix.data.dbs {
		if shown(number) == db {
			ix.of(number)
		}
	}
}

// change is set for a change that a command makes. It gives the catalog a new version.
func (ix *indexes) change(db int, cat catalog) {
	cat.version = uint64(ix.entry.clockMs)
	if old := ix.data.dbs[db].catalog; old != nil {
		cat.version = max(cat.version, old.version+1)
	}
	ix.set(db, &cat)
}

// removeAll removes the indexes of a database.
func (ix *indexes) removeAll(db int) {
	switch cat := ix.data.dbs[db].catalog; {
	case cat != nil && db == 0 && !ix.data.isHere(PartsFrom): // a copy gets no version of its own (indexes_copies.go)
		ix.set(db, nil)
	case cat.len() > 0:
		ix.change(db, catalog{})
	}
}

// swap exchanges the indexes of two databases whose keyspaces have been exchanged.
func (ix *indexes) swap(a, b int) {
	x, y := &ix.data.dbs[a], &ix.data.dbs[b]
	ofA, ofB := x.catalog, y.catalog
	if ofA.len()+ofB.len() > 0 {
		x.indexes, y.indexes = y.indexes, x.indexes
		ix.change(a, ofB.copy())
		ix.change(b, ofA.copy())
	}
}

// reset forgets what was built for a keyspace whose keys have changed without events.
func (ix *indexes) reset(number int) { ix.data.dbs[number].indexes = keyspaceIndexes{} }

func (ix *indexes) resetAll() {
	for number := range ix.data.dbs {
		ix.reset(number)
	}
}

// of returns the indexes of a database or part, in the order of its catalog; none if it has no keyspace.
func (ix *indexes) of(number int) []*builtIndex {
	d, cat := &ix.data.dbs[number], ix.catalogOf(number)
	if d.indexes.space != d.space || d.indexes.catalog != cat {
		d.indexes = d.indexes.adapted(d.space, cat)
	}
	return d.indexes.list
}

// adapted returns the indexes for another keyspace or catalog, with those of k that still fit.
func (k keyspaceIndexes) adapted(space *keyspace.Space, cat *catalog) keyspaceIndexes {
	next := keyspaceIndexes{space: space, catalog: cat, bytes: -1}
	if space == nil {
		return next
	}
	for _, def := range cat.all() {
		if i, found := k.catalog.position(def.Name); found && k.space == space && def.equals(k.list[i].def) {
			next.list = append(next.list, k.list[i])
		} else {
			next.list = append(next.list, newBuiltIndex(def, space))
		}
	}
	return next
}

// at returns the index of a definition for a database or part, to be changed; nil if that has no keyspace.
func (ix *indexes) at(number int, def *definition) *builtIndex {
	list := ix.of(number)
	if i, found := ix.catalogOf(number).position(def.Name); found && len(list) > 0 {
		ix.data.dbs[number].indexes.bytes = -1
		return list[i]
	}
	return nil
}

// note notes that a key changes, if an index is for such keys. The command may still use records, so the index follows
// when it has ended.
func (ix *indexes) note(number int, class NotifyClass, event string, key []byte) {
	for _, def := range ix.catalogOf(number).all() {
		if def.Covers(key) {
			from := len(ix.keys)
			ix.keys = append(ix.keys, key...)
			byCommand := class == NotifyHash && event != "hexpired"
			ix.noted = append(ix.noted, notedKey{number, from, len(ix.keys), byCommand})
			return
		}
	}
}

// updateNoted indexes the noted keys anew. If c is not nil, it is the command that has changed them.
func (ix *indexes) updateNoted(c *Call) {
	if len(ix.noted) == 0 {
		return
	}
	for i, n := range ix.noted {
		var changed changedFields
		if c != nil && n.byCommand && c.cmd.Has(setsFields) {
			changed = c.Args[2:]
		}
		ix.update(n.number, ix.keys[n.from:n.to], changed)
		if c != nil && i > 0 {
			c.did(1)
		}
	}
	if ix.noted, ix.keys = forget(ix.noted), ix.keys[:0]; cap(ix.keys) > scratchBytesMax {
		ix.keys = nil
	}
}

// update makes all indexes of a keyspace follow a key.
func (ix *indexes) update(number int, key []byte, changed changedFields) {
	for _, b := range ix.of(number) {
		if !b.def.Covers(key) || changed.leaves(b, key) {
			continue
		}
		ix.data.dbs[number].indexes.bytes = -1
		if rec, found := b.space.Get(key); found {
			b.put(rec, ix.entry.clockMs, &ix.document)
		} else {
			b.index.Remove(key)
		}
	}
}

// prefetch loads into the CPU cache what update will read if these keys of a database change. It leaves out the parts
// of database 0, each of which has too few of the keys.
func (ix *indexes) prefetch(db int, keys [][]byte) {
	for _, b := range ix.data.dbs[db].indexes.list {
		covered := make([][]byte, 0, PrefetchMax)
		for _, key := range keys {
			if b.def.Covers(key) {
				covered = append(covered, key)
			}
		}
		if len(covered) > 1 {
			b.index.Prefetch(covered)
		}
	}
}

// changedFields are the only fields of a hash that a command has set: the first of the arguments, and each second one
// from there. If there are none, anything may have changed.
type changedFields [][]byte

// leaves reports whether the change of a key makes no difference to an index.
func (f changedFields) leaves(b *builtIndex, key []byte) bool {
	if len(f) == 0 {
		return false
	}
	for i := 0; i < len(f); i += 2 {
		if b.def.reads(f[i]) {
			return false
		}
	}
	return b.index.Has(key)
}

// bytes returns the memory of all indexes, as far as they are built.
func (ix *indexes) bytes() (n int) {
	if !ix.used {
		return 0
	}
	for number := range ix.data.used {
		n += ix.data.dbs[number].indexBytes()
	}
	return n
}

func (d *database) indexBytes() int {
	k := &d.indexes
	if k.space != d.space {
		return 0
	}
	if k.bytes < 0 {
		k.bytes = 0
		for _, b := range k.list {
			k.bytes += int(b.index.Bytes())
		}
	}
	return k.bytes
}

// hasIndexes reports whether any database has a definition.
func (ds *dataset) hasIndexes() bool {
	return slices.ContainsFunc(ds.dbs, func(d database) bool { return d.catalog.len() > 0 })
}

// numbers returns the numbers of the keyspaces that a database has here.
func (ds *dataset) numbers(db int) (numbers []int) {
	for number := range ds.spaces(shown(db)) {
		numbers = append(numbers, number)
	}
	return numbers
}

// parts returns the indexes of a definition for some keyspaces, as far as they are built.
func (ix *indexes) parts(def *definition, numbers []int) []*search.Index {
	parts := make([]*search.Index, 0, len(numbers))
	for _, number := range numbers {
		if b := ix.at(number, def); b != nil {
			parts = append(parts, b.index)
		}
	}
	return parts
}
