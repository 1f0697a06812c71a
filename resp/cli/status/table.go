package status

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/laurocaetano/foxtail/resp/launch"
)

// alignedRunesMax is the length of the longest text that widens its column. A longer text shifts only its own row.
const alignedRunesMax = 80

// tableColumn is the heading and the alignment of a column.
type tableColumn struct {
	head   string
	isLeft bool
}

// cell is one value of a table.
type cell struct {
	text       string
	isAlarming bool
}

// cellsOf returns a cell for each text. An empty text stands for an unknown value, and becomes a dash.
func cellsOf(texts ...string) (cells []cell) {
	for _, text := range texts {
		cells = append(cells, cell{text: cmp.Or(launch.Printable(text), "–")})
	}
	return cells
}

// table formats rows that have one cell for each column.
func (t terminal) table(columns []tableColumn, rows [][]cell) string {
	var heads []cell
	var widths []int
	for i, c := range columns {
		width := utf8.RuneCountInString(c.head)
		for _, row := range rows {
			if n := utf8.RuneCountInString(row[i].text); n <= alignedRunesMax {
				width = max(width, n)
			}
		}
		heads = append(heads, cell{text: c.head})
		widths = append(widths, width)
	}

	line := func(cells []cell) string {
		var b strings.Builder
		for i, c := range cells {
			text, space := c.text, strings.Repeat(" ", max(widths[i]-utf8.RuneCountInString(c.text), 0))
			if c.isAlarming {
				text = t.style("31", text) // The ANSI style 31 is red.
			}
			if columns[i].isLeft {
				b.WriteString(text + space + "  ")
			} else {
				b.WriteString(space + text + "  ")
			}
		}
		return strings.TrimRight(b.String(), " ")
	}

	var b strings.Builder
	b.WriteString(t.style("2", line(heads)) + "\n") // The ANSI style 2 is faint.
	for _, row := range rows {
		b.WriteString(line(row) + "\n")
	}
	return b.String()
}
