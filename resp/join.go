package resp

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/engine"
)

// joinFunc merges the RESP-encoded replies a and b, which two shards gave to the command args, into one reply.
type joinFunc func(args [][]byte, a, b []byte) []byte

// joinFuncs has the joinFunc for each engine.Join that combines replies.
var joinFuncs = [...]joinFunc{
	engine.JoinFirst:  joinFirst,
	engine.JoinSum:    joinNumbers(func(a, b int64) int64 { return a + b }),
	engine.JoinMin:    joinNumbers(func(a, b int64) int64 { return min(a, b) }),
	engine.JoinArrays: joinArrays,
	engine.JoinRanges: joinRanges,
}

// joinFirst keeps the first reply that is not null.
func joinFirst(_ [][]byte, a, b []byte) []byte {
	if isNull(a) {
		return b
	}
	return a
}

func isNull(message []byte) bool {
	return message[0] == '_' || bytes.HasPrefix(message[1:], []byte("-1\r\n"))
}

// joinArrays puts the elements of two arrays into one.
func joinArrays(_ [][]byte, a, b []byte) []byte {
	head, elements, _ := bytes.Cut(a, []byte("\r\n"))
	head2, elements2, _ := bytes.Cut(b, []byte("\r\n"))
	n, _ := strconv.Atoi(string(head[1:])) // wire.Scanner has read them before
	n2, _ := strconv.Atoi(string(head2[1:]))
	return slices.Concat(fmt.Appendf(nil, "*%d\r\n", n+n2), elements, elements2)
}

// joinRanges merges two replies of RANGE in the order of their keys.
func joinRanges(args [][]byte, a, b []byte) (joined []byte) {
	o, _ := engine.ReadRangeOptions(args) // a shard has found no fault
	_, a, _ = bytes.Cut(a, []byte("\r\n"))
	_, b, _ = bytes.Cut(b, []byte("\r\n"))
	n := 0
	for ; n < o.Count && len(a)+len(b) > 0; n++ {
		from := &a
		if len(a) == 0 || len(b) > 0 && (bytes.Compare(bulkIn(b), bulkIn(a)) < 0) != o.Reverse {
			from = &b
		}
		size := len(bulkHead(*from)) + len(bulkIn(*from)) + 2
		if o.Values {
			value := (*from)[size:]
			size += len(bulkHead(value))
			if !isNull(value) {
				size += len(bulkIn(value)) + 2
			}
		}
		joined, *from = append(joined, (*from)[:size]...), (*from)[size:]
	}
	if o.Values {
		n *= 2
	}
	return append(fmt.Appendf(nil, "*%d\r\n", n), joined...)
}

// bulkHead returns the first line of a RESP bulk string or null, including the CRLF.
func bulkHead(reply []byte) []byte { return reply[:bytes.IndexByte(reply, '\n')+1] }

func bulkIn(reply []byte) []byte {
	head := bulkHead(reply)
	n, _ := strconv.Atoi(string(head[1 : len(head)-2]))
	return reply[len(head):][:n]
}

// joinNumbers returns a joinFunc that merges two replies of the same shape by applying the given function to each pair
// of corresponding integers.
func joinNumbers(of func(a, b int64) int64) joinFunc {
	return func(_ [][]byte, a, b []byte) (joined []byte) {
		lines := bytes.SplitAfter(b, []byte("\r\n"))
		for i, line := range bytes.SplitAfter(a, []byte("\r\n")) {
			if len(line) > 0 && line[0] == ':' {
				n, _ := strconv.ParseInt(string(line[1:len(line)-2]), 10, 64)
				n2, _ := strconv.ParseInt(string(lines[i][1:len(lines[i])-2]), 10, 64)
				line = fmt.Appendf(nil, ":%d\r\n", of(n, n2))
			}
			joined = append(joined, line...)
		}
		return joined
	}
}
