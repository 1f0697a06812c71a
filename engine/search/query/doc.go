// Package query reads the query language of FT.SEARCH, in the dialects 1 to 4, into a tree of nodes.
//
//	root, err := query.Parse("@title:hello @price:[10 (20]", query.Options{Dialect: 2, Fields: fields})
//
// It knows no index: package words answers the nodes of words, and package search the others.
//
// # Dialects
//
// Dialects 2 to 4 have one syntax. Dialect 1 has no parameters, comparisons, wildcards and vectors, allows
// unknown fields, and binds otherwise (binding, in parse.go):
//
//	                 dialect 1           later
//	a b | c          (a b) | c           (a b) | c
//	a "b" | c        a ("b" | c)         (a "b") | c
//	-a b             -(a b)              (-a) b
//	@f:a b | c       @f:((a b) | c)      ((@f:a) b) | c
//
// The oddities of Redis' grammars are kept, since results depend on them: what "-" and "@f:" take, the order of
// the children of an And, the stop words that dialect 1 refuses in phrases and tags, and the offset and text in
// an error. Three are not: "-info" is a negated word, a tag of several words keeps its case in a field that tells
// cases apart, and an escaped backslash is one backslash wherever it stands.
//
// # Limits
//
// MaxBytes and MaxDepth bound the time and memory of Parse and the depth of a tree.
//
// # The same on all nodes
//
// Lower has a table of its own (lowercase_table.go). That of package unicode grows with the versions of Go, so two
// nodes could differ in what they take for one word.
package query
