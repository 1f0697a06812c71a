package search

import "unsafe"

// The memory of an index is calculated from its contents, because the real memory depends on its history. The formulas
// count the unused room in pages, slices and trees, so that the heap stays within 1.2 times their result for any shape
// of documents (memory_test.go). Each term rises with the contents, so the sum never falls when a document is added.

// These constants are the sizes in bytes of each kind of column page, which covers pageSize documents. They include
// the slot that points to the page.
const (
	smallPageBytes  = 1072 // a page of 4-byte values
	linkPageBytes   = 2096
	stringPageBytes = 1264 // without the strings
	numberPageBytes = 2320
)

const (
	columnBytes    = 256  // the lists of a column's pages, and the head of its first page
	indexBytes     = 1024 // the overhead of a non-empty index, excluding its fields
	fieldBytes     = int64(unsafe.Sizeof(fieldIndex{})) * 9 / 8
	tagFieldBytes  = 448 // of a tagIndex, with the roots of its trees
	vectorBytes    = 768 // of a vectorIndex and its store
	tagBytes       = 150 // one tag's entries in the tree and in the array
	setBytes       = 48
	chunkBytes     = 88 // one chunk of a docSet
	setRecordBytes = 4
)

// EmptyIndexBytes is the memory of an index without keys. Index.Bytes leaves it out, as the keyspace of an empty
// database exists on some nodes and not on others.
const EmptyIndexBytes = 512

// column estimates the memory of a column's pages. keys is the number of keys in the index, values is the number of
// values in the column, and pageBytes is the size of one page. The estimate assumes that the values are spread over
// all pages, and that the first page can be almost three times as large as its documents need.
func column(keys, values, pageBytes int64) int64 {
	if values == 0 {
		return 0
	}
	slots := min(values*pageSize, keys+min(2*keys, pageSize))
	emptySlots := min(values*blockSize, keys) / 8 // on shelves, before those in use
	return columnBytes + slots*pageBytes/pageSize + emptySlots
}

// sets estimates the memory of several docSets. count is the number of sets, records is the sum of their sizes, and
// keys is the number of keys in the index.
func sets(keys, count, records int64) int64 {
	chunks := count + count*keys/(blockSize*8/9) // in all blocks
	return count*setBytes + min(records, chunks)*chunkBytes + min(records*setRecordBytes, chunks*blockSize/8)
}

func (s *docSet) memory(keys int64) int64 { return sets(keys, int64(bit(s != nil)), int64(s.len())) }

func (c *stringColumn) memory(keys int64) int64 {
	return column(keys, c.count, stringPageBytes) + c.bytes*5/4
}

func (c *numberColumn) memory(keys int64) int64 {
	return column(keys, c.count, numberPageBytes) + c.more.memory(keys)
}

func (x *tagIndex) memory(keys int64) int64 {
	tags := int64(x.numbers.Len())
	return tagFieldBytes + column(keys, x.records, smallPageBytes) + x.several.memory(keys) +
		tags*tagBytes + x.valueBytes*9/8 + sets(keys, x.shared, x.records-(tags-x.shared)) +
		min(2*x.records, 4*guessCount)
}

// countMemory replaces the byte counts in s with estimates of the memory of the index's structures.
func (x *Index) countMemory(s *Stats) {
	keys := int64(x.keys.buckets)
	if keys == 0 {
		return
	}
	s.KeyBytes = indexBytes + int64(len(x.fields))*fieldBytes + column(keys, keys, smallPageBytes+linkPageBytes) +
		x.keys.names.memory(keys) + x.docs.memory(keys) + x.failures.memory(keys) + x.scores.memory(keys)
	s.TagBytes, s.NumberBytes, s.SortBytes, s.VectorBytes = 0, 0, 0, 0
	for i := range x.fields {
		fx := &x.fields[i]
		if fx.tags != nil {
			s.TagBytes += fx.tags.memory(keys)
		} else if fx.vectors != nil {
			s.VectorBytes += vectorBytes + fx.vectors.memory(keys)
		}
		s.TagBytes += fx.missing.memory(keys)
		s.NumberBytes += fx.numbers.memory(keys)
		s.SortBytes += fx.sorted.memory(keys)
	}
	if x.words != nil {
		s.TextBytes = x.words.Memory()
	}
}

// Bytes returns the accounted memory of the index, excluding Definition.Bytes and EmptyIndexBytes. Indexes with the
// same documents return the same number, whatever their history. An index without keys returns 0.
func (x *Index) Bytes() int64 {
	var s Stats
	x.countMemory(&s)
	return s.Bytes()
}

// HiddenGrowth estimates the total bytes by which writes could enlarge a complete index more than this partly
// built index. For example, a word that a write frees here may remain in a document that was not scanned yet. Unlike
// Bytes, the result depends on the history of the index, so only its growth during a write has a meaning.
func (x *Index) HiddenGrowth() (bytes int64) {
	if x.words != nil {
		bytes = x.words.FreedVocabulary()
	}
	for i := range x.fields {
		if tags := x.fields[i].tags; tags != nil {
			bytes += tags.hiddenBytes
		}
	}
	return bytes
}

// Bytes returns the memory of the definition, which all of its indexes share.
func (d *Definition) Bytes() int64 { return d.bytes }

// measure computes the accounted memory of the definition (d.bytes) and of its empty vector fields
// (d.vectorFieldBytes).
func (d *Definition) measure() {
	const (
		perDefinition = 2048
		perArgument   = 56  // its string, and those in the lists of prefixes and stop words
		perField      = 400 // beside its bare fieldIndex: the Field, and its entries in maps and lists
		perPath       = 128
		perStopWord   = 96
		perFilterByte = 96 // an operator of one byte is an expression
	)
	n := perDefinition + int64(len(d.Fields))*(perField+fieldBytes) + int64(len(d.Paths))*perPath +
		int64(len(d.StopWords))*perStopWord + int64(len(d.Filter))*perFilterByte
	for _, arg := range d.args {
		n += perArgument + int64(len(arg))*9/4 // the parsed options have a copy
	}
	for i := range bareOf(d) {
		if v := bareOf(d)[i].vectors; v != nil {
			n += vectorBytes
			d.vectorFieldBytes += v.memory(0)
		}
	}
	d.bytes = n
}
