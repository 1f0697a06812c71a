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

// These constants are the memory overhead per distinct word, per document, and per (word, document) pair. They include
// unused capacity in slices and trees, and exclude texts and positions.
const (
	bytesPerWord     = 260
	bytesPerDocument = 120
	bytesPerRecord   = 22
)

// Memory returns the bytes that x counts toward maxmemory. The result depends only on the contents of x.
func (x *Index) Memory() int64 {
	return bytesPerWord*x.stats.Words + bytesPerDocument*x.stats.Documents + bytesPerRecord*x.stats.Records +
		(x.textBytes+x.entryBytes)*9/8
}

// DocumentMemory is what a document without words adds to Memory.
const DocumentMemory = bytesPerDocument

// Census accumulates upper bounds on the number and size of the words in texts, to estimate index growth before a
// write.
type Census struct {
	Words          int64
	Distinct, Size int64 // different words, and their bytes

	recent [][]byte // by their hashes, words that were counted
}

const (
	censusFrom  = 256     // the number of words after which Census starts to detect duplicates
	censusSlots = 1 << 15 // the maximum size of Census.recent
)

// Add counts the words of a text in any language. It keeps parts of the text until Done.
func (c *Census) Add(text []byte, work *pace.Meter) {
	if len(text) == 0 {
		c.Words, c.Distinct = c.Words+1, c.Distinct+1
	}
	t := tokenizer{work: work}
	chinese := tokenizer{work: work, breaks: atHan}
	for t.reset(text); t.skip(); work.Spend(1) {
		word := t.text[t.start:t.end]
		c.addWord(word)
		if !t.sawWide {
			continue
		}

		// The language is unknown, so the pieces into which Chinese rules would split the word are counted too.
		t.sawWide = false
		for chinese.reset(word); chinese.skip() && chinese.end-chinese.start < len(word); work.Spend(1) {
			c.addWord(word[chinese.start:chinese.end])
		}
	}
}

func (c *Census) addWord(word []byte) {
	c.Words++
	if c.Words > censusFrom && len(word) <= maxStemmed {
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

// Done releases the references to the texts that were passed to Add.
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

// FreedVocabulary returns the total bytes of the words that writes have deleted from x with their last document.
func (x *Index) FreedVocabulary() int64 { return x.freedBytes }
