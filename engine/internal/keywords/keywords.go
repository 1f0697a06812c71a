// Package keywords recognizes the option names in a command's arguments, and locates the options that name keys. Key
// specifications and ACL checks need those positions before the command's handler has parsed the arguments.
package keywords

import "bytes"

// EqualFold reports whether b equals word, ignoring ASCII case. REQUIRES: word is in lower case.
func EqualFold(b []byte, word string) bool {
	if len(b) != len(word) {
		return false
	}
	for i := 0; i < len(b); i++ {
		c := b[i]
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != word[i] {
			return false
		}
	}
	return true
}

// InStreamRead returns the position of the first key of XREAD or XREADGROUP, or 0 if the option STREAMS is absent. It
// skips the values of other options, because a group or a consumer may also be named STREAMS.
func InStreamRead(args [][]byte) int {
	for i := 1; i+1 < len(args); i++ {
		switch {
		case EqualFold(args[i], "streams"):
			return i + 1
		case EqualFold(args[i], "group"):
			i += 2
		case !EqualFold(args[i], "noack"):
			i++ // all other options have one value
		}
	}
	return 0
}

// Sort holds the argument positions of the values of SORT's STORE, BY and GET options. Zero means that the option
// is absent.
type Sort struct{ Store, By, Get int }

// InSort locates the options of SORT that name keys. As in SORT itself, the last occurrence counts. BY counts
// only if its pattern contains '*', and so refers to other keys.
func InSort(args [][]byte) (w Sort) {
	for i := 2; i < len(args); i++ {
		more := i+1 < len(args)
		switch {
		case EqualFold(args[i], "limit"):
			i += 2
		case more && EqualFold(args[i], "by"):
			i++
			if bytes.IndexByte(args[i], '*') >= 0 {
				w.By = i
			}
		case more && EqualFold(args[i], "get"):
			i++
			w.Get = i
		case more && EqualFold(args[i], "store"):
			i++
			w.Store = i
		}
	}
	return w
}
