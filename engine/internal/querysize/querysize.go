// Package querysize estimates the working memory of a search query before the query is parsed.
package querysize

import "github.com/laurocaetano/foxtail/engine/search/query"

// Bytes returns the total length of the arguments of a query.
func Bytes(args [][]byte) (n int) {
	for _, arg := range args {
		n += len(arg)
	}
	return n
}

// wordBytes is about the memory that one word takes in the parsed query, in its plan and in its search.
const wordBytes = 800

// Memory estimates the bytes that a query takes. Results of Apply depend on it, so a change needs a feature level.
func Memory(text []byte) (bytes int) {
	inWord, isEscaped := false, false
	for _, c := range text {
		isLetter := isEscaped || c > ' ' && !query.IsSeparator(c)
		if isLetter && !inWord {
			bytes += wordBytes
		}
		inWord, isEscaped = isLetter, !isEscaped && c == '\\'
	}
	return bytes
}
