// Package rdbsize bounds the memory that RESTORE will ask for, without building or decompressing the value. A full
// cache needs that figure before it evicts keys for the value.
//
// The costs follow the Bytes methods of package value, and a test compares the two. They decide results of log entries,
// so a changed formula needs a new feature level. The payload is not validated, so the bound of a malformed payload
// means nothing.
package rdbsize
