package aggregation

import (
	"github.com/laurocaetano/foxtail/engine/internal/aggregate"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/search"
)

// pageReply is a core.Reply that collects one page of an FT.AGGREGATE cursor. The session runs the same command on the
// same ReadView once per page. Rows go to the writer that BeginPage returns, and only errors go to the Reply itself.
// The type Page of resp/internal/cursors implements this interface.
type pageReply interface {
	// BeginPage returns the writer for the rows, the position from the previous EndPage or nil, the number of rows
	// that are wanted, and the bytes that the position may take.
	BeginPage() (rows core.Reply, position any, count, room int)
	// EndRow is called after each row with the number of reply elements in the row. If the row does not fit, the page
	// discards the row and returns false.
	EndRow(elements int) (fits bool)
	// EndPage completes the page. position is the state from which the next page resumes, or nil if no row is left,
	// and bytes is the memory that position occupies.
	EndPage(total int, position any, bytes int)
}

// rowWriter writes result rows to a cursor page, and counts the work of writing toward the running command.
type rowWriter struct {
	core.Reply
	c *core.Call
}

// CountSteps implements aggregate.Writer by counting the steps toward the running command.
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
