package cursors

import (
	"bytes"
	"strconv"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// Writer takes replies, also encoded ones.
type Writer interface {
	engine.Reply
	Raw(encoded []byte)
}

// Collect takes the output out of a writer, and returns it in one piece, or an error reply if the output is larger
// than room. It may run on any goroutine.
func Collect(w *wire.Writer, room int) []byte {
	if w.Len() > min(room, bytesMax) {
		w.Reset()
		w.Err(errTooLarge)
	}
	whole := make([]byte, 0, w.Len())
	for w.Len() > 0 {
		piece := w.Pending()
		whole = append(whole, piece...)
		w.Sent(len(piece))
	}
	return whole
}

// rows are the encoded rows that a cursor has not handed out yet.
type rows struct {
	encoded []byte // may continue behind the last row
	left    int
	width   int  // elements of a row. In RESP2, WITHSCORES adds one, and NOCONTENT removes one
	isPage  bool // encoded has only the rows, and their size suits one page
}

// readRows finds the rows and the total in the engine's reply, without scanning the rows. ok is false if the reply has
// no cursor, or if another node has opened the cursor already.
func readRows(reply []byte) (r rows, total int, ok bool) {
	r.width = 1
	// The reply is the pair [results, cursor ID], where the ID is 0 until a node has opened the cursor.
	if !bytes.HasSuffix(reply, []byte("\r\n:0\r\n")) {
		return r, 0, false
	}

	// In RESP2, the results are an array of the total followed by the rows.
	if rest, is := bytes.CutPrefix(reply, []byte("*2\r\n*")); is {
		r.left, rest = number(rest)
		total, r.encoded = number(bytes.TrimPrefix(rest, []byte(":")))
		r.left--
		if r.left >= 2 && r.encoded[0] == '$' && r.encoded[sizeOf(r.encoded, 1)] == '*' {
			r.left /= 2
			r.width = 2 // a score and the properties
		}
		return r, total, r.left >= 0
	}

	// In RESP3, the results are a map.
	if !bytes.HasPrefix(reply, []byte("*2\r\n%")) {
		return r, 0, false
	}
	const totalKey = "+total_results\r\n:"
	_, rest, ok := bytes.Cut(reply, []byte("+results\r\n*"))
	r.left, r.encoded = number(rest)
	if at := bytes.LastIndex(reply, []byte(totalKey)); at >= 0 {
		total, _ = number(reply[at+len(totalKey):])
	}
	return r, total, ok && r.left >= 0
}

// number reads a line with an integer. It returns -1 for any other line.
func number(b []byte) (n int, rest []byte) {
	line, rest, _ := bytes.Cut(b, []byte("\r\n"))
	n, err := strconv.Atoi(string(line))
	if err != nil {
		return -1, rest
	}
	return n, rest
}

// cut returns up to count rows, and the others. The page ends early before it would exceed pageBytesMax, but has at
// least one row.
func (r rows) cut(count int) (page, rest rows) {
	if r.left <= count && r.isPage {
		return r, rows{}
	}
	size := 0
	for page.left < min(count, r.left) {
		n := sizeOf(r.encoded[size:], r.width)
		if size > 0 && size+n > pageBytesMax {
			break
		}
		size += n
		page.left++
	}
	page.encoded = r.encoded[:size]
	page.width = r.width
	return page, rows{encoded: r.encoded[size:], left: r.left - page.left, width: r.width}
}

// reply writes the rows as one page.
func (r rows) reply(w Writer, total int, id uint64) {
	w.Array(2)
	if w.Proto() == 2 {
		w.Array(1 + r.left*r.width)
		w.Int(int64(total))
		w.Raw(r.encoded)
	} else {
		w.Map(5)
		w.Status("attributes")
		w.Array(0)
		w.Status("format")
		w.Status("STRING")
		w.Status("results")
		w.Array(r.left)
		w.Raw(r.encoded)
		w.Status("total_results")
		w.Int(int64(total))
		w.Status("warning")
		w.Array(0)
	}
	w.Int(int64(id))
}
