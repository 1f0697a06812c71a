// Package words is the index of text fields: it finds documents by words, phrases and patterns, and scores them.
//
//	x := words.New()
//	x.Put(7, schema, language, texts)
//	q, err := words.Prepare(root, []*words.Index{x}, options)
//	docs, err := q.On(x, other).Match(root)
//
// # Structure
//
// An ordered tree gives each word a number. A word has postings: its documents in ascending order, with the fields
// in which they have it and its count (summary.go). A document has a length, and a record: its words with their counts
// and positions. Postings and lengths suffice to find and score most documents (cursor.go). Positions, and whatever
// does not fit in a posting, come from records. The record is also how a document is removed without its text.
// A stem is indexed as a word of its own, behind a mark.
//
// A record also has a hash of its texts, so that Put does not tokenize unchanged ones. Extend appends values to a
// field: it rewrites only the entries that change, and keeps them in an overlay until that is worth a merge.
//
// Postings are plain runs of numbers, not roaring bitmaps: most words have few documents, and a bitmap that is
// copied on write changes its flags when it is read, so that two goroutines can't share it.
//
// After Freeze, a change copies the pieces that it touches, of some 5 KiB each, and their lists.
//
// # A function of the contents
//
// The numbers assigned to words and documents depend on the order of writes. Results, scores, Stats and Memory do not.
// Nor do results and scores depend on how the documents are divided among indexes ("parts") and shards, because
// scoring uses the sum of all Counts. The steps reported to Options.Work depend slightly on the order of writes, so
// they must not decide a reply that all nodes compute.
//
// The stemmers are generated code without tables from Go; another version of their module may give other stems.
//
// # As in Redis
//
// Positions count the words of a document through all its fields, without stop words. So a phrase can run from
// one field into the next, and a field in a query only asks that each word is somewhere in that field. The weight of
// a field multiplies counts, in whole numbers.
//
// Unlike in Redis, all white space separates words (separators.go), Chinese needs no dictionary (segment.go), and a
// pattern stands for any number of words. Schema.Level4 turns these three rules off.
package words
