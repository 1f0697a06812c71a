package cursors

import (
	"cmp"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// Page is the engine.Reply that asks FT.AGGREGATE on a frozen view for one page. The engine recognizes a Page by the
// methods of pageReply in engine/internal/commands/aggregation. A Page belongs to the goroutine that runs the command.
type Page struct {
	*wire.Writer
	count, room int
	position    any // belongs to the engine; nil before the first row and after the last one
	bytes       int // of position

	rows       rows
	size       int // of the complete rows in Writer
	total      int
	isComplete bool
	fault      engine.Error

	opens *cursor // is set for a first page

	restMax int // the most bytes of further rows that a first page takes (BeginRest); 0 for a later page
	// restAt and restFrom are the size and the number of the rows at BeginRest. restAt is 0 before that call.
	restAt, restFrom int

	// The other fields serve cursors over several shards (shards.go).
	pinID    uint64
	isPinned bool
	pinned   []uint64
	message  []byte // the request to a pinned view on another shard; replaced by the response
	// suspend sends message to the given view of another shard, and waits for the response. It is nil outside a fetch.
	suspend func(view uint64) bool
}

// BeginPage returns the writer for the rows, the position, the number of rows wanted, and the room for the position.
func (p *Page) BeginPage() (rows engine.Reply, position any, count, room int) {
	return p.Writer, p.position, p.count, p.room
}

// EndRow accepts the row that was just written, or discards the row if the page would exceed pageBytesMax or the
// limit of BeginRest. The first row is always accepted.
func (p *Page) EndRow(elements int) (fits bool) {
	exceedsPage := p.rows.left > 0 && p.Len() > pageBytesMax
	exceedsRest := p.restAt > 0 && p.Len()-p.restAt > p.restMax
	if exceedsPage || exceedsRest {
		p.Rollback(p.size)
		return false
	}

	p.size = p.Len()
	p.rows.width = elements
	p.rows.left++
	return true
}

// BeginRest reports whether a first page also takes the given number of remaining rows, because the rows so far
// suggest that the result is small. The cursor then stores the rows, and needs no view.
func (p *Page) BeginRest(rows int) (takes bool) {
	const rowBytesMin = 32 // Even an empty row takes time.
	if p.rows.left < p.count || rows > p.restMax/max(p.size/p.count, rowBytesMin) {
		return false
	}
	p.restAt, p.restFrom = p.size, p.rows.left
	return true
}

// DropRest discards the rows that were written since BeginRest, and any error that another shard has sent for them.
func (p *Page) DropRest() {
	p.Rollback(p.restAt)
	p.size, p.rows.left = p.restAt, p.restFrom
	p.fault = ""
}

// EndPage takes the rows out of the writer, and notes the position behind them.
func (p *Page) EndPage(total int, position any, bytes int) {
	if p.LimitExceeded() || p.Overflowed() || p.Len() > bytesMax { // The writer may have dropped rows.
		p.fault = errTooLarge
		return
	}
	p.rows.encoded = Collect(p.Writer, bytesMax)
	p.rows.isPage = true
	p.total = total
	p.position = position
	p.bytes = bytes
	p.isComplete = true
}

// Err records an error that is sent instead of the whole page, even if some rows were already written. Only the first
// error is kept.
func (p *Page) Err(e engine.Error) { p.fault = cmp.Or(p.fault, e) }

// IsAnswered reports whether the engine has replied with a page or an error, or has pinned the view. Otherwise the
// writer may have an ordinary reply, for example because WITHCURSOR was only a value. p may be nil.
func (p *Page) IsAnswered() bool { return p != nil && (p.isComplete || p.isPinned || p.fault != "") }

// Pin marks this shard's frozen view to be kept for a cursor on a later shard, and returns the ID of the view.
// question is the request from that cursor that the command must serve, or nil in the command's first run.
func (p *Page) Pin() (view uint64, question []byte) {
	// Use a separate writer. The reply, which names the next shard, is read by the Store only after the caller of
	// FirstPage has taken back the original writer.
	p.isPinned = true
	p.Writer = new(wire.NewWriter(nil, p.Proto()))
	return p.pinID, p.message
}

// Answer stores the command's response to the request from another shard that Pin has returned.
func (p *Page) Answer(answer []byte) {
	p.message = answer
	p.isComplete = true
}

// Join records the IDs of the frozen views that other shards keep for this cursor. It reports whether Ask may be
// called, which requires that the command runs in a fetch and can be suspended.
func (p *Page) Join(views []uint64) (canAsk bool) {
	p.pinned = views
	return p.suspend != nil
}

// Ask sends a request to the frozen view with the given ID on another shard, and waits for the response. The command
// is suspended meanwhile, and occupies neither a CPU nor a thread.
func (p *Page) Ask(view uint64, question []byte) (answer []byte, err error) {
	p.message = question
	p.suspend(view)
	if p.message == nil {
		return nil, errNoAnswer
	}
	return p.message, nil
}

// IsJoined reports whether the engine has called Join instead of replying. p may be nil.
func (p *Page) IsJoined() bool { return p != nil && p.pinned != nil }
