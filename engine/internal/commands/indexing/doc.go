// Package indexing has the commands that define search indexes, their aliases and their synonyms, and the legacy
// commands FT.ADD and FT.DEL, which write the documents of an index.
//
// The handlers reach the definitions through core.Catalog. Package core builds the indexes, copies the definitions to
// other shards, and has the commands that drop an index, since those may delete documents on all shards.
//
// As in Redis, most errors lack a prefix such as ERR, and client programs match their exact texts.
package indexing
