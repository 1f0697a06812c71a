package aggregation

import (
	"github.com/laurocaetano/foxtail/engine/internal/aggregate"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/search"
)

// pageReply is the Reply of a session that runs the same command on the same ReadView once for each page of a cursor.
// Only an error is written to the Reply itself. The type Page of resp/internal/cursors implements this interface.
type pageReply interface {
	// BeginPage returns the writer for the rows, the position from the previous EndPage or nil, the number of rows
	// that are wanted, and the bytes that the position may take.
	BeginPage() (rows core.Reply, position any, count, room int)
	// EndRow follows each row, which has so many elements. If the row does not fit, the page has discarded it.
	EndRow(elements int) (fits bool)
	// EndPage completes the page. The position takes so many bytes, and is nil if no row is left.
	EndPage(total int, position any, bytes int)
}

// rowWriter writes to a page, and counts the work for the call.
type rowWriter struct {
	core.Reply
	c *core.Call
}

// CountSteps implements aggregate.Writer.
func (w *rowWriter) CountSteps(steps int) { w.c.CountSteps(steps) }

// fill writes the next rows of a cursor to a page. REQUIRES: this shard has all documents of the index.
func (o *options) fill(page pageReply, c *core.Call, q core.Query, r *search.Request, p *aggregate.Pipeline) error {
	rows, position, count, room := page.BeginPage()
	cursor, ok := position.(*aggregate.Cursor)
	if !ok {
		cursor = new(aggregate.Cursor)
	}
	w := &rowWriter{rows, c}
	err := cursor.Read(aggregate.Page{
		Pipeline: p, Source: q, Count: count, Room: room,
		Scan: func(run *aggregate.Run) error { return q.Scan(r, nil, run.OpensDocuments(), run.AddHit) },
		Emit: func(row aggregate.Output) bool {
			o.form.Write(w, row)
			return page.EndRow(o.form.Elements(w.Proto()))
		},
	})
	switch {
	case err != nil:
		return err
	case cursor.IsExhausted():
		page.EndPage(cursor.Total(), nil, 0)
	default:
		page.EndPage(cursor.Total(), cursor, cursor.Bytes())
	}
	return nil
}
