package aggregate

import "github.com/laurocaetano/foxtail/engine/internal/expression"

// Result is the output of a pipeline.
type Result struct {
	Total int64 // Total counts the documents or groups that passed every FILTER, before LIMIT.
	Rows  []Output
}

// Output is a row of a result.
type Output struct {
	Pairs []Pair
	Score float64 // Score is set only with Form.WithScores. The score of a group is 0, as in Redis.
}

// Form holds the options WITHSCORES and NOCONTENT, which select the parts of each row that the reply includes.
type Form struct{ WithScores, NoContent bool }

// Elements returns the number of elements that one row occupies in the reply's array, in the given RESP version.
func (f Form) Elements(proto int) int {
	switch {
	case proto != 2 || f.WithScores == f.NoContent:
		return 1
	case f.WithScores:
		return 2
	}
	return 0
}

// Write replies with one row of FT.AGGREGATE.
func (f Form) Write(w Writer, row Output) {
	isMap := w.Proto() != 2
	if isMap {
		// The RESP3 map has an entry for each element of the RESP2 form, and one more for "values".
		w.Map(f.Elements(2) + 1)
	}
	if f.WithScores {
		if isMap {
			w.Status("score")
		}
		w.Double(row.Score)
	}
	if f.NoContent {
		w.CountSteps(1)
	} else {
		if isMap {
			w.Status("extra_attributes")
		}
		WriteRow(w, row.Pairs)
	}
	if isMap {
		w.Status("values")
		w.Array(0)
	}
}

// Pair is the name and value of one property in an output row.
type Pair struct {
	Name  string
	Value expression.Value
}

// Writer is the part of core.Call that writes a reply and counts its work.
type Writer interface {
	CountSteps(steps int)
	Proto() int
	Null()
	Status(s string)
	Int(n int64)
	Double(f float64)
	Bulk(b []byte)
	BulkString(s string)
	Array(n int)
	Map(n int)
}

// StreamedTotal returns the total that Redis replies without WITHCOUNT. If no step sorts or groups, Redis counts only
// the rows that it has read when it writes the total: before the second row in RESP2, after the last row in RESP3.
func (p *Pipeline) StreamedTotal(total int64, rows, proto int) int64 {
	skipped := 0
	for _, s := range p.stages {
		sortsByKeys := s.sorting != nil && s.sorting.keys != nil
		if s.grouping != nil || s.normalizes || sortsByKeys {
			return total
		}
		if s.sorting != nil {
			skipped += s.sorting.offset
		}
	}

	switch {
	case rows == 0:
		return total
	case proto == 2:
		return int64(skipped + 1)
	}
	return int64(skipped + rows)
}

// WriteResult sends a reply of FT.AGGREGATE to w. writeRows must call Form.Write for the given number of rows.
func (f Form) WriteResult(w Writer, total int64, rows int, writeRows func()) {
	if w.Proto() == 2 {
		w.Array(1 + rows*f.Elements(2))
		w.Int(total)
		writeRows()
		return
	}
	w.Map(5)
	w.Status("attributes")
	w.Array(0)
	w.Status("format")
	w.Status("STRING")
	w.Status("results")
	w.Array(rows)
	writeRows()
	w.Status("total_results")
	w.Int(total)
	w.Status("warning")
	w.Array(0)
}

// WriteRow replies with a map of names and values. Numbers are strings in both protocols.
func WriteRow(w Writer, row []Pair) {
	w.CountSteps(1)
	w.Map(len(row))
	for i := range row {
		w.BulkString(row[i].Name)
		writeValue(w, &row[i].Value)
	}
}

func writeValue(w Writer, v *expression.Value) {
	w.CountSteps(1 + (len(v.Text)+len(v.Shown()))/(unitsPerStep*unitBytes))
	switch items := v.Items(); {
	case v.Shown() != nil:
		w.Bulk(v.Shown())
	case v.Kind == expression.Number:
		w.Bulk(expression.AppendNumber(make([]byte, 0, 24), v.Number))
	case v.Kind == expression.String:
		w.Bulk(v.Text)
	case v.Kind == expression.List:
		w.Array(len(items))
		for i := range items {
			writeValue(w, &items[i])
		}
	default:
		w.Null()
	}
}
