package cursors

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// Page is the engine.Reply that asks FT.AGGREGATE on a frozen view for one page. The engine recognizes a Page by the
// methods BeginPage, EndRow and EndPage (pageReply in engine/internal/commands/aggregation). A Page belongs to the
// goroutine that runs the command.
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

// Err replaces the whole page, because an error can follow some rows.
func (p *Page) Err(e engine.Error) { p.fault = e }

// IsAnswered reports whether the engine has replied with a page or an error. Otherwise WITHCURSOR was only the value of
// some argument, and the writer has an ordinary reply. p may be nil.
func (p *Page) IsAnswered() bool { return p != nil && (p.isComplete || p.fault != "") }
