package words

import (
	"encoding/binary"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// record has all that the index knows of a document. What it points to never changes.
type record struct {
	entries []entry // in the order of the numbers of their words
	data    []byte  // for each entry: varints of the two halves of its mask, its count, and the steps between positions

	length    uint32 // the number of words, each times the weight of its field
	maxCount  uint32 // the greatest count of an entry
	positions uint32
	isPresent bool
}

type entry struct {
	word uint32
	end  uint32 // of its part of data
}

// use is how one document has one word.
type use struct {
	fields    query.Mask
	count     uint32 // how often, each time by the weight of the field
	positions []byte
}

// find returns the index of the entry of a word.
func (r *record) find(word uint32) (int, bool) {
	low, high := 0, len(r.entries)
	for low < high {
		if mid := int(uint(low+high) / 2); r.entries[mid].word < word {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low, low < len(r.entries) && r.entries[low].word == word
}

func (r *record) use(i int) use {
	data := r.data[:r.entries[i].end]
	if i > 0 {
		data = data[r.entries[i-1].end:]
	}
	var head [3]uint64
	for j := range head {
		v, n := binary.Uvarint(data)
		head[j], data = v, data[n:]
	}
	return use{query.Mask{head[0], head[1]}, uint32(head[2]), data}
}

func (u use) isIn(m query.Mask) bool { return u.fields.And(m) != query.Mask{} }
