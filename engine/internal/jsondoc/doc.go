// Package jsondoc implements stored JSON documents and JSONPath queries on them. It does not depend on commands or
// keys.
//
//	doc, err := jsondoc.Parse(text)
//	path, err := jsondoc.ParsePath([]byte("$.items[?(@.price > 10)].name"))
//	budget := jsondoc.BudgetFor(doc)
//	names, err := path.Values(nil, doc, &budget)
//
// # The packed form
//
// A value is one run of bytes: a tag, then what follows (value.go). A container begins with its length, so a path
// skips what it does not need. Numbers keep their text, at two characters a byte. Snapshots hold small documents in
// this form, so tags and the list of common names never change.
//
// The name of a member takes one byte if it is among the common ones, and else five bits a letter (name.go). A table
// that learns the names of the data would save some three bytes more for each other name. But it would be state: in
// every snapshot, frozen view, savepoint and move, and one client could fill it for all. Without it, a document is
// complete in itself, and has the same size on every node and shard.
//
// An array of numbers may instead be a float array, with binary floats of one type (floats.go).
//
// # Trees
//
// A container whose content is above 4 KiB is a B-tree whose leaves are runs of packed entries (tree.go). That of an
// array is in the order of the elements. That of an object is in the order of the names, and each member has a serial
// number for the order in which it was added. So a write at a path copies one run, whatever the size of the document,
// and no choice of names makes it slow.
//
// Nodes and their runs change in place only for the Doc that owns them (edit.go). Doc.Relocate changes only their
// addresses.
//
// # Paths
//
// path.go parses both dialects, and find.go finds the matches. Filters (filter.go), and paths that compute
// (function.go), are trees of expressions. All work spends the steps of a Budget, and ends with an error beyond it.
//
// # Invariants
//
//   - J1 A container is a tree if and only if its content is above packedMax bytes, and it is no float array.
//   - J2 The shape of a tree depends on its history, and a snapshot does not keep it. So nothing shows it: sizes, and
//     the steps that a Budget counts, follow from the content alone.
//   - J3 No document is deeper than DepthMax or larger than SizeMax. An edit that would make one changes nothing.
package jsondoc
