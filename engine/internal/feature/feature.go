// Package feature names the changes of behaviour.
package feature

// ShortCursors makes the cursors of scans fit in 31 bits.
const ShortCursors = 7
