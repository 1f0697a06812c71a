package everything

import (
	"bufio"
	"fmt"
	"strconv"

	"github.com/laurocaetano/foxtail/resp/client"
)

// skipReply reads one RESP2 reply without keeping it, and returns its approximate length. An error at any depth is
// returned as a client.ReplyError. A reply is empty if it is nil, has no bytes or elements, is an integer below one,
// or is an array that starts with nil or a negative integer, as the replies for missing fields do.
// The argument nested is true for an array's elements, where a zero or an empty value still counts as data.
func skipReply(r *bufio.Reader, nested bool) (length int, empty bool, err error) {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return 0, false, err
	}
	if len(line) < 3 {
		return 0, false, fmt.Errorf("malformed reply %q", line)
	}

	kind, text, length := line[0], line[1:len(line)-2], len(line)
	switch kind {
	case '+':
		return length, false, nil
	case '-':
		return 0, false, client.ReplyError(text)
	}

	n, err := strconv.Atoi(string(text))
	if err != nil {
		return 0, false, fmt.Errorf("malformed reply %q", line)
	}

	empty = n < 0 || n == 0 && !nested
	switch {
	case kind == '$' && n >= 0:
		_, err = r.Discard(n + 2)
		length += n + 2
	case kind == '*':
		for i := range n {
			more, missing, err := skipReply(r, true)
			if err != nil {
				return 0, false, err
			}
			length, empty = length+more, empty || i == 0 && missing
		}
	}
	return length, empty, err
}
