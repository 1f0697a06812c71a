package words

import (
	"bytes"

	"github.com/zeebo/xxh3"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
)

// Bytes returns the estimate of the memory of x that FT.INFO has had since feature level 4. It must not change.
func (x *Index) Bytes() int64 {
	return 220*x.stats.Words + 80*x.stats.Documents + 19*x.stats.Records + x.textBytes + x.entryBytes
}

// What a word, a document, and a word in a document take beside their texts and positions, with the unused room in
// slices and trees.
const (
	bytesPerWord     = 260
	bytesPerDocument = 120
	bytesPerRecord   = 22
)

// Memory returns the memory that x counts as. It depends on the contents alone.
func (x *Index) Memory() int64 {
	return bytesPerWord*x.stats.Words + bytesPerDocument*x.stats.Documents + bytesPerRecord*x.stats.Records +
		(x.textBytes+x.entryBytes)*9/8
}

// DocumentMemory is what a document without words adds to Memory.
const DocumentMemory = bytesPerDocument

// Census has upper bounds of the words in some texts.
type Census struct {
	Words          int64
	Distinct, Size int64 // different words, and their bytes

	recent [][]byte // by their hashes, words that were counted
}

const (
	censusFrom  = 256     // words before the first look for repetitions
	censusSlots = 1 << 15 // at most
)

// Add counts the words of a text in any language. It keeps parts of the text until Done.
func (c *Census) Add(text []byte, work *pace.Meter) {
	if len(text) == 0 {
		c.Words, c.Distinct = c.Words+1, c.Distinct+1
	}
	t, chinese := tokenizer{work: work}, tokenizer{work: work, breaks: atHan}
	for t.reset(text); t.skip(); work.Spend(1) {
		word := t.text[t.start:t.end]
		if c.addWord(word); !t.sawWide {
			continue
		}
		t.sawWide = false
		for chinese.reset(word); chinese.skip() && chinese.end-chinese.start < len(word); work.Spend(1) {
			c.addWord(word[chinese.start:chinese.end])
		}
	}
}

func (c *Census) addWord(word []byte) {
	if c.Words++; c.Words > censusFrom && len(word) <= maxStemmed {
		if size := min(c.Words, censusSlots); int64(len(c.recent)) < size {
			c.recent = make([][]byte, min(8*size, censusSlots))
		}
		slot := &c.recent[xxh3.Hash(word)%uint64(len(c.recent))]
		if bytes.Equal(*slot, word) {
			return
		}
		*slot = word
	}
	c.Distinct, c.Size = c.Distinct+1, c.Size+int64(len(word))
}

// Done lets go of the texts.
func (c *Census) Done() { c.recent = nil }

// Memory returns an upper bound of what the words add to Index.Memory in one field.
func (c *Census) Memory(hasStems bool) int64 {
	const head, position = 28, 6                                                       // varints at their longest
	n := c.Distinct*(bytesPerWord+bytesPerRecord+head) + c.Words*position + c.Size*7/4 // lower case may be longer
	if hasStems {
		return 2 * n
	}
	return n
}
