// Package rdbsize computes an upper bound of the memory that RESTORE needs for a value, without building or
// decompressing the value. A node at maxmemory needs that bound before it evicts keys to make room.
//
// The formulas mirror the Bytes methods of package value, and a test compares the two. The bound affects the results
// of log entries, so a changed formula needs a new feature level. The payload is not validated, so the bound is
// meaningless for a malformed payload.
package rdbsize
