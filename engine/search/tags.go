package search

import (
	"encoding/binary"
	"slices"
	"strings"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/search/internal/dictionary"
	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
	"github.com/laurocaetano/foxtail/engine/search/internal/sparse"
)

// These marker values in tagIndex.ofDoc mean that the document has several tags, which are listed in tagIndex.several.
const (
	hasUnordered = 1<<32 - 2 // the list is unsorted, because tags were appended
	hasSeveral   = 1<<32 - 1 // the list is sorted by tag value
)

// A tag field gets a cache of guessCount entries, from tag hash to tag number, once it has guessesFrom (tag, document)
// pairs. At that size the cache's memory is small in comparison.
const (
	guessCount  = 1024
	guessesFrom = 4096
)

// tagIndex is the inverted index of one TAG field. Tags are numbered from 1. The index also stores each document's tag
// numbers, because the document's old value is gone by the time the index is updated.
type tagIndex struct {
	numbers dictionary.Dictionary
	tags    sparse.Array[tag] // indexed by tag number minus 1
	ofDoc   array[uint32]
	several stringColumn // the packed 4-byte tag numbers of documents with several tags
	work    *pace.Meter
	guesses *[guessCount]uint32 // caches tag numbers by the hash of the value; frozen copies never read it

	records     int64 // pairs of a tag and a document
	shared      int64 // tags with more than one document
	valueBytes  int64
	hiddenBytes int64 // this field's part of Index.HiddenGrowth
}

// tag is a tag value and the documents that have it. A single document is stored inline in the field only. The set
// docs is allocated when a second document is added, because many fields hold unique values.
type tag struct {
	value string
	docs  *docSet
	only  uint32 // the document plus 1
}

func (t tag) len() int { return max(t.docs.len(), 1) }

func newTagIndex() *tagIndex { return &tagIndex{numbers: dictionary.New()} }

func (x *tagIndex) freeze() *tagIndex {
	frozen := *x
	frozen.numbers, frozen.work = x.numbers.Copy(), nil
	return &frozen
}

// tag returns the tag with a number; the zero tag if there is none.
func (x *tagIndex) tag(n uint32) tag {
	if t := x.tags.Get(n - 1); t != nil {
		return *t
	}
	return tag{}
}

// get appends the numbers of a document's tags.
func (x *tagIndex) get(doc uint32, into []uint32) []uint32 {
	switch n := x.ofDoc.get(doc); n {
	case 0:
	case hasSeveral, hasUnordered:
		list, _ := x.several.get(doc)
		for into = slices.Grow(into, len(list)/4); len(list) > 0; list = list[4:] {
			into = append(into, binary.LittleEndian.Uint32(list))
		}
	default:
		into = append(into, n)
	}
	return into
}

// set replaces the tags of a document. values must be sorted and free of duplicates. Unchanged tags are not touched.
func (x *tagIndex) set(now epoch, doc uint32, values [][]byte) {
	// x.ofDoc holds 0 for no tag, the number of a single tag, or a marker from hasUnordered up for a list in x.several.
	if old := x.ofDoc.get(doc); len(values) == 1 && old < hasUnordered { // the usual case needs no lists
		if old != 0 {
			if x.tag(old).value == string(values[0]) {
				return
			}
			x.leave(now, old, doc)
		}
		x.ofDoc.set(now, doc, x.join(now, values[0], doc))
		return
	}

	var oldRoom [16]uint32
	var listRoom [64]byte
	old, list := x.get(doc, oldRoom[:0]), listRoom[:0]
	if x.ofDoc.get(doc) == hasUnordered {
		slices.SortFunc(old, func(a, b uint32) int {
			first := x.tag(a).value
			x.work.Spend(1 + len(first)/pace.StepBytes)
			return strings.Compare(first, x.tag(b).value)
		})
	}

	// Both lists are sorted by value, so one merging pass finds the tags to leave, to keep and to join.
	for _, value := range values {
		x.work.Spend(1 + len(value)/pace.StepBytes)
		for len(old) > 0 && x.tag(old[0]).value < string(value) {
			x.leave(now, old[0], doc)
			old = old[1:]
		}
		if len(old) > 0 && x.tag(old[0]).value == string(value) {
			list, old = binary.LittleEndian.AppendUint32(list, old[0]), old[1:]
		} else {
			list = binary.LittleEndian.AppendUint32(list, x.join(now, value, doc))
		}
	}
	for _, n := range old {
		x.leave(now, n, doc)
	}

	switch len(values) {
	case 0:
		x.ofDoc.set(now, doc, 0)
	case 1:
		x.ofDoc.set(now, doc, binary.LittleEndian.Uint32(list))
	default:
		x.ofDoc.set(now, doc, hasSeveral)
		x.several.set(now, doc, list)
		return
	}
	x.several.remove(now, doc)
}

// extend adds those of the values that a document does not have yet.
func (x *tagIndex) extend(now epoch, doc uint32, values [][]byte) {
	for _, value := range values {
		x.work.Spend(1 + len(value)/pace.StepBytes)
		if n, ok := x.numberOf(value); ok && (x.tag(n).only == doc+1 || x.tag(n).docs.has(doc)) {
			continue
		}

		var room [8]byte
		n := x.join(now, value, doc)
		old := x.ofDoc.get(doc)
		tail := room[:0]
		if old == 0 {
			x.ofDoc.set(now, doc, n)
			continue
		}
		if old < hasUnordered {
			// old is the number of the document's only tag, not a marker for a list, so that tag begins the new list.
			tail = binary.LittleEndian.AppendUint32(tail, old)
		}
		x.several.extend(now, doc, binary.LittleEndian.AppendUint32(tail, n))
		x.ofDoc.set(now, doc, hasUnordered)
	}
}

// move transfers the tags of a document to another document number, which must have no tags.
func (x *tagIndex) move(now epoch, from, to uint32) {
	var room [16]uint32
	for _, n := range x.get(from, room[:0]) {
		if t := x.tags.Edit(now, n-1); t.docs == nil {
			t.only = to + 1
		} else {
			t.docs = t.docs.move(now, from, to)
		}
		x.work.Spend(1)
	}
	x.ofDoc.move(now, from, to)
	x.several.move(now, from, to)
}

// join gives a document a tag that it does not have, and returns the tag's number.
func (x *tagIndex) join(now epoch, value []byte, doc uint32) uint32 {
	x.records++
	x.hiddenBytes += chunkBytes // The sets of a larger index have more chunks.
	x.work.Spend(2)
	n, ok := x.numberOf(value)
	if !ok {
		// Tag numbers start at 1. A tag's single document is stored inline, as its number plus 1.
		t := tag{value: string(value), only: doc + 1}
		n = x.tags.Free() + 1
		x.numbers.Set(t.value, n)
		*x.tags.Edit(now, n-1) = t
		x.valueBytes += int64(len(value))
		return n
	}

	t := x.tag(n)
	before := t.docs
	if t.docs == nil {
		t.docs, t.only = t.docs.with(now, t.only-1), 0
		x.shared++
	}
	// The tag must be written back only if the set was created or copied instead of changed in place.
	if t.docs = t.docs.with(now, doc); t.docs != before {
		*x.tags.Edit(now, n-1) = t
	}
	return n
}

// numberOf looks up the number of a tag during a write. A cache avoids the tree search for most tags that several
// documents share.
func (x *tagIndex) numberOf(value []byte) (n uint32, ok bool) {
	text := unsafe.String(unsafe.SliceData(value), len(value)) // Get does not keep it
	if x.records < guessesFrom {
		return x.numbers.Get(text)
	}
	if x.guesses == nil {
		x.guesses = new([guessCount]uint32)
	}
	guess := &x.guesses[hashOf(value)%guessCount]
	if t := x.tag(*guess); t.docs != nil && t.value == text {
		return *guess, true
	}
	if n, ok = x.numbers.Get(text); ok {
		*guess = n
	}
	return n, ok
}

// leave removes tag number n from a document that has the tag. A tag with a single document has no set, and stores the
// document number plus 1 in tag.only. A tag without documents is deleted.
func (x *tagIndex) leave(now epoch, n, doc uint32) {
	x.records--
	if x.records < guessesFrom/2 {
		x.guesses = nil
	}
	x.work.Spend(2)

	t := x.tag(n)
	if t.len() <= 2 { // The tag or its set is freed.
		x.hiddenBytes += tagBytes + 2*int64(len(t.value)) + setBytes + 2*chunkBytes
	}

	if t.docs == nil {
		x.numbers.Delete(t.value)
		x.tags.Delete(now, n-1)
		x.valueBytes -= int64(len(t.value))
		return
	}

	before := t.docs
	if t.docs = t.docs.without(now, doc); t.docs.count == 1 {
		t.docs, t.only = nil, t.docs.least()+1
		x.shared--
	}
	if t.docs != before {
		*x.tags.Edit(now, n-1) = t
	}
}

func (x *tagIndex) find(value string) (tag, bool) {
	n, ok := x.numbers.Get(value)
	return x.tag(n), ok
}

// ascend visits the values that begin with prefix in their order, until visit returns false.
func (x *tagIndex) ascend(prefix string, visit func(value string) bool) {
	x.numbers.Ascend(prefix, func(value string, _ uint32) bool {
		return strings.HasPrefix(value, prefix) && visit(value)
	})
}
