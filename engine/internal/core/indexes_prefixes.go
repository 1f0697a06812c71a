package core

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/search"
)

// listedPrefixesMax is how many prefixes of one definition a prefixTable lists. For more, it has the part that they all
// begin with, so that the table for a new catalog is made in a few milliseconds.
const listedPrefixesMax = 64

// prefixTable finds the definitions of a catalog that cover a key, in a time that does not depend on the others.
type prefixTable struct {
	catalog  *catalog // that it was made for
	prefixes []listedPrefix
}

type listedPrefix struct {
	text     string
	position int32 // of the definition in the catalog
	parent   int32 // the last entry before this one that this one begins with; -1: none
}

func newPrefixTable(cat *catalog) prefixTable {
	t := prefixTable{catalog: cat}
	for i, def := range cat.all() {
		texts := def.walk
		if len(texts) > listedPrefixesMax {
			texts = []string{commonPrefix(texts[0], texts[len(texts)-1])}
		}
		for _, text := range texts {
			t.prefixes = append(t.prefixes, listedPrefix{text: text, position: int32(i)})
		}
	}
	slices.SortFunc(t.prefixes, func(a, b listedPrefix) int { return strings.Compare(a.text, b.text) })
	for i := range t.prefixes {
		parent := int32(i - 1)
		for parent >= 0 && !strings.HasPrefix(t.prefixes[i].text, t.prefixes[parent].text) {
			parent = t.prefixes[parent].parent
		}
		t.prefixes[i].parent = parent
	}
	return t
}

func commonPrefix(a, b string) string {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

// each yields the definitions that cover a key, each once, with their positions in the catalog.
func (t *prefixTable) each(key []byte, yield func(int, *definition) bool) {
	low, high := 0, len(t.prefixes)
	for low < high {
		if middle := (low + high) / 2; t.prefixes[middle].text <= string(key) {
			low = middle + 1
		} else {
			high = middle
		}
	}
	// Each prefix of the key is also one of the last entry that is not above the key.
	for at := int32(low - 1); at >= 0; at = t.prefixes[at].parent {
		p := &t.prefixes[at]
		if len(key) < len(p.text) || string(key[:len(p.text)]) != p.text {
			continue
		}
		def := t.catalog.definitions[p.position]
		if (len(def.walk) <= listedPrefixesMax || def.Covers(key)) && !yield(int(p.position), def) {
			return
		}
	}
}

// derived is what follows from the catalog of a database. Each part is made when it is first needed.
type derived struct {
	table prefixTable

	counted *catalog // for which bytes holds
	bytes   int

	listed  *catalog // for which pending holds
	pending []int
}

// derivedOf returns what is derived for a database or part.
func (ix *indexes) derivedOf(number int) *derived {
	for len(ix.derived) <= shown(number) {
		ix.derived = append(ix.derived, new(derived))
	}
	return ix.derived[shown(number)]
}

// covering returns the table of the prefixes of a database or part.
func (ix *indexes) covering(number int) *prefixTable {
	t := &ix.derivedOf(number).table
	if cat := ix.catalogOf(number); t.catalog != cat {
		*t = newPrefixTable(cat)
	}
	return t
}

// covers reports whether any index of a database or part is for a key.
func (ix *indexes) covers(number int, key []byte) (is bool) {
	ix.covering(number).each(key, func(int, *definition) bool {
		is = true
		return false
	})
	return is
}

// emptyIndexBytes is the memory of an index without keys, with its builtIndex.
const emptyIndexBytes = search.EmptyIndexBytes + 256

// definitionBytes returns the memory of all definitions, and of their indexes while these are empty. It counts an index
// for every keyspace that a database may have, since it depends on a node's history whether an empty one exists.
func (ix *indexes) definitionBytes() (n int) {
	for db := range ix.data.selectable {
		cat := ix.data.dbs[db].catalog
		if cat == nil {
			continue
		}
		d := ix.derivedOf(db)
		if d.counted != cat {
			d.counted, d.bytes = cat, cat.bytes()
		}
		spaces := 1
		if db == 0 && ix.data.owned.cut {
			spaces = Parts
		}
		n += d.bytes + cat.len()*spaces*emptyIndexBytes
	}
	return n
}

// bytes returns the memory of the definitions and aliases.
func (cat *catalog) bytes() (n int) {
	const perAlias, perPrefix, perPath, perJSONPathByte = 64, 48, 192, 56
	for _, a := range cat.aliases {
		n += perAlias + len(a.name)
	}
	for _, def := range cat.definitions {
		n += int(def.Bytes()) + 2*len(def.encoded) + len(def.walk)*perPrefix + len(def.Paths)*perPath
		for i := range def.paths {
			n += len(def.Paths[i]) * perJSONPathByte // a step of two bytes is a segment
		}
	}
	return n
}
