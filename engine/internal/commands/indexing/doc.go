// Package indexing has the commands that define search indexes, their aliases and their synonyms, and the legacy
// commands FT.ADD and FT.DEL, which write the documents of an index.
//
// The handlers reach the definitions through core.Catalog. Package core builds the indexes, copies the definitions to
// other shards, and has the commands that drop an index, since those may delete documents on all shards.
//
// Most errors have no code, as in Redis, and programs compare their words.
package indexing
