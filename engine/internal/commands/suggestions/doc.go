// Package suggestions has the autocomplete commands FT.SUGADD, FT.SUGGET, FT.SUGDEL and FT.SUGLEN.
//
// A suggestion dictionary (package suggest) is the value of an ordinary key, and is independent of search indexes.
// Replicas get the write commands verbatim, because Redis computes the same scores from them.
package suggestions
