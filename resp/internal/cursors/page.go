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

	// The other fields serve cursors over several shards (shards.go).
	pinID    uint64
	isPinned bool
	pinned   []uint64
	message  []byte                 // is a question for a pinned view, and then its answer
	suspend  func(view uint64) bool // waits until message is answered; nil outside a fetch
}

// BeginPage returns the writer for the rows, the position, the number of rows wanted, and the room for the position.
func (p *Page) BeginPage() (rows engine.Reply, position any, count, room int) {
	return p.Writer, p.position, p.count, p.room
}

// EndRow accepts the row that was just written, or discards the row if the page would exceed pageBytesMax. The first
// row is always accepted.
func (p *Page) EndRow(elements int) (fits bool) {
	if p.rows.left > 0 && p.Len() > pageBytesMax {
		p.Rollback(p.size)
		return false
	}
	p.size, p.rows.width = p.Len(), elements
	p.rows.left++
	return true
}

// EndPage takes the rows out of the writer, and notes the position behind them.
func (p *Page) EndPage(total int, position any, bytes int) {
	if p.LimitExceeded() || p.Overflowed() || p.Len() > bytesMax { // The writer may have dropped rows.
		p.fault = errTooLarge
		return
	}
	p.rows.encoded, p.rows.isPage = Collect(p.Writer, bytesMax), true
	p.total, p.position, p.bytes, p.isComplete = total, position, bytes, true
}

// Err replaces the whole page, because an error can follow some rows. The first error counts.
func (p *Page) Err(e engine.Error) { p.fault = cmp.Or(p.fault, e) }

// IsAnswered reports whether the engine has replied with a page or an error, or has pinned the view. Otherwise the
// writer may have an ordinary reply, for example because WITHCURSOR was only a value. p may be nil.
func (p *Page) IsAnswered() bool { return p != nil && (p.isComplete || p.isPinned || p.fault != "") }

// Pin returns the ID under which the view is kept for the cursor of a later shard, and that cursor's question, if any.
func (p *Page) Pin() (view uint64, question []byte) {
	// The Store forwards the next hop after the caller of FirstPage has taken back its writer.
	p.isPinned, p.Writer = true, new(wire.NewWriter(nil, p.Proto()))
	return p.pinID, p.message
}

// Answer takes the answer to the question that Pin has returned.
func (p *Page) Answer(answer []byte) { p.message, p.isComplete = answer, true }

// Join notes the pinned views of the other shards, and reports whether Ask may be called.
func (p *Page) Join(views []uint64) (canAsk bool) {
	p.pinned = views
	return p.suspend != nil
}

// Ask waits for the answer of a pinned view. The command takes no CPU and no thread meanwhile.
func (p *Page) Ask(view uint64, question []byte) (answer []byte, err error) {
	p.message = question
	if p.suspend(view); p.message == nil {
		return nil, errNoAnswer
	}
	return p.message, nil
}

// IsJoined reports whether the engine has called Join instead of replying. p may be nil.
func (p *Page) IsJoined() bool { return p != nil && p.pinned != nil }
