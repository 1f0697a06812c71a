// Package sorting has SORT and SORT_RO, which read lists, sets and sorted sets.
package sorting
