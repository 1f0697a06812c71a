// Package synonyms holds the synonym groups of a search index.
//
// Synonyms are applied to queries, and never to documents: a word of a query also matches the other terms of its
// groups. An index thus remains a function of its documents. A change of the groups needs no index build, and a node
// that rebuilds an index from a snapshot returns the same results as a node that has indexed each write.
//
// A Table is immutable, so snapshots, savepoints and background reads share it. A change takes logarithmic time.
package synonyms
