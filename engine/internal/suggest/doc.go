// Package suggest implements the suggestion dictionaries of FT.SUGADD and FT.SUGGET, which complete a prefix.
//
// A dictionary is an immutable ordered map whose keys start with the lowercase form of each suggestion. A clone
// therefore takes constant time, a change copies one path of the tree, and the completions of a prefix are one range
// of keys. A fuzzy search reads a few ranges for each position at which a suggestion can first differ from the prefix.
//
// Results, encodings, accounted memory and reported steps depend only on the content of a dictionary, and not on its
// history or on the processor. The package starts no goroutines. Any goroutine may read a clone.
package suggest
