package aggregate

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
	"github.com/laurocaetano/foxtail/engine/internal/jsondoc"
	"github.com/laurocaetano/foxtail/engine/search"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Source gives an aggregation access to the documents of one shard, and to its work and memory limits. core.Query
// documents the methods.
type Source interface {
	Stored(part int, key []byte) search.Stored
	Open(part int, key []byte) (hash *value.Hash, json jsondoc.Value, size int, found bool)
	Work(steps int) error
	MemoryLeft() int
}

// collector sorts or groups the rows at the end of a pipeline stage. It accepts rows in any order, and copies all data
// that it retains, except for Row.Key.
type collector interface {
	add(row *Row)
	// rows returns the rows of the next stage, in order.
	rows() []*Row
	// append encodes the collector's state, and read restores that state on another shard.
	append(dst []byte) []byte
	read(in *reader)
}

// Run is one execution of a pipeline.
type Run struct {
	meter
	p         *Pipeline
	loader    loader
	evaluator expression.Evaluator
	collector collector // collector sorts or groups the rows of the first stage.
	row       *Row      // row is the row whose expressions are being evaluated.
	scratch   Row
	passed    int // passed counts the rows that have passed the filters of the first stage.

	// tryLastStage uses the index's values for the current hit, which may be nil, and its own buffer for the loader.
	stored    search.Stored
	lateTexts []byte

	// failure is the error of the failed row that sorts first, so that it does not depend on the scan order.
	failure   error
	failedRow Row
}

// Start begins an execution of the pipeline on the documents of source. The caller adds rows and then calls
// Run.Finish.
func (p *Pipeline) Start(source Source) *Run {
	const unitsPerJSONStep = 4
	r := &Run{meter: meter{work: source.Work, limit: heldLimit(source.MemoryLeft())}, p: p}
	r.loader = loader{meter: &r.meter, source: source, input: &p.input, pause: func(steps int) {
		if !r.spend(unitsPerJSONStep * steps) {
			r.loader.budget.Stop()
		}
	}}
	r.evaluator = expression.Evaluator{Env: r, Use: expression.InQuery}
	r.collector = r.newCollector(p.stages[0])
	r.scratch.Values = make([]expression.Value, p.stages[0].scope.width)
	return r
}

func (r *Run) newCollector(s *stage) collector {
	if s.grouping != nil {
		return &grouper{grouping: s.grouping, meter: &r.meter, byKey: map[string]*group{}}
	}
	return &sorter{sorting: s.sorting, meter: &r.meter, width: s.scope.width}
}

// Property implements expression.Env. It returns a value of the row that is being evaluated.
func (r *Run) Property(slot int) expression.Value { return r.row.Values[slot] }

// Expect announces that AddHit is about to get the given number of hits. It returns an estimate of how many documents
// AddHit will open, because the index does not store a needed field. The call is optional and never changes a result.
func (r *Run) Expect(hits int) (opened int) {
	if w, ok := r.collector.(*window); ok && w.census != nil {
		c := w.census
		c.isOverLimit = c.isOverLimit || hits > c.limit && !r.p.stages[0].filters()
		if c.evaluates() && slices.ContainsFunc(r.p.lateInputs, func(f *field) bool { return f.origin > storedText }) {
			opened = min(hits, c.limit)
		}
	}
	if r.p.opensDocuments {
		return hits
	}
	return opened
}

// AddHit feeds a search hit of Input.Request into the pipeline. stored holds the document's values in the index, and
// is looked up if nil.
func (r *Run) AddHit(hit *search.Hit, stored search.Stored) error {
	row, request := &r.scratch, r.p.input.Request
	clear(row.Values)
	row.Key = hit.Key
	row.part = hit.Part
	row.isPartial = true
	r.taken = 0
	r.stored = stored

	// A row begins with the hit's vector distances, followed by the score if the request has one.
	for i, d := range hit.Distances {
		if d.IsSet {
			row.Values[i] = expression.NumberOf(d.Number)
		}
	}
	if request.WithScores {
		row.Values[len(hit.Distances)] = expression.NumberOf(hit.Score)
	}
	if _, ok := request.Nearest(); ok {
		row.Rank = hit.Distances[0].Number
	}

	r.spend(len(r.p.fields))
	// Load only the fields that the first stage reads, because that stage may discard the row. completeRows later loads
	// the remaining fields of the rows that are kept.
	if err := r.loader.load(r.p.fields, early, row, stored); err != nil {
		// The scan continues, because the reported error must not depend on the scan order. Finish returns the error.
		r.noteFailure(row, err)
		return r.err
	}
	return r.Add(row)
}

// Load returns the row of a document with all fields that the steps need. The row owns its memory, which counts toward
// the limit of the run.
func (r *Run) Load(part int, key []byte) (Row, error) {
	row := Row{Key: key, part: part, Values: make([]expression.Value, len(r.scratch.Values))}
	for _, when := range []need{early, late} {
		if err := r.loadOwned(&row, when); err != nil {
			return row, err
		}
	}
	r.hold(row.size())
	return row, r.err
}

func (r *Run) loadOwned(row *Row, when need) error {
	r.taken = 0
	if err := r.loader.load(r.p.fields, when, row, nil); err != nil {
		return cmp.Or(r.err, err)
	}
	for _, f := range r.p.fields {
		if f.need == when && f.origin > storedText { // Values from the index are immutable and need no copy.
			row.Values[f.slot] = row.Values[f.slot].Clone()
		}
	}
	return nil
}

// Add feeds a row from Run.Load or Pipeline.ReadRow into the pipeline. It returns only errors of the work and memory
// limits. An error in an expression is reported later by Finish.
func (r *Run) Add(row *Row) error {
	if passes, err := r.evaluate(r.p.stages[0], row); err != nil {
		r.noteFailure(row, err)
	} else if passes {
		r.passed++
		r.collector.add(row)
	}
	return r.err
}

func (r *Run) noteFailure(row *Row, err error) {
	// The scan order differs between nodes, so keeping the first error encountered would violate invariant A1.
	if r.failure == nil || compareRanks(row, &r.failedRow) < 0 {
		r.failure, r.failedRow = err, Row{Key: row.Key, Rank: row.Rank}
	}
}

// evaluate runs the APPLY and FILTER steps of a stage.
func (r *Run) evaluate(s *stage, row *Row) (passes bool, err error) {
	r.row, r.taken = row, 0
	r.spend(2 + len(row.Values))
	for _, e := range s.expressions {
		v, err := r.evaluator.Evaluate(e.node)
		switch {
		case err != nil:
			return false, err
		case !r.Take(v.Size()):
			return false, expression.ErrTooLarge
		case e.slot >= 0:
			// Only an APPLY has a slot for its result. Any other expression is a FILTER.
			row.Values[e.slot] = v
		case !v.IsTrue():
			return false, nil
		}
	}
	return true, nil
}

// completeRows loads the deferred fields of the rows that have survived the first stage's sort or limit. On the last
// shard (isLast), rows before the LIMIT offset are skipped.
func (r *Run) completeRows(isLast bool) error {
	s, isSorter := r.collector.(*sorter)
	if !isSorter || r.failure != nil || r.err != nil {
		return r.err
	}

	s.trim()
	// The completed rows are counted against the memory limit from zero, and the earlier count is then restored.
	rows, held := s.kept, r.held
	r.held = 0
	if isLast {
		rows = s.rows()
	}

	for i := 0; i < len(rows) && r.spend(len(r.p.fields)); i++ {
		if rows[i].isPartial {
			if err := r.loadOwned(rows[i], late); err != nil {
				return err
			}
		}
		rows[i].isPartial = false
		r.hold(rows[i].size())
	}
	r.held = held
	return r.err
}

const stateVersion = 1

// Append adds the state of the run to dst, for Restore on the next shard.
func (r *Run) Append(dst []byte) ([]byte, error) {
	if err := r.completeRows(false); err != nil {
		return nil, err
	}
	dst = appendInt(appendInt(append(dst, stateVersion), r.passed), r.held)
	dst = r.collector.append(r.appendFailure(dst))
	return dst, r.err
}

func (r *Run) appendFailure(dst []byte) []byte {
	var failure string
	if r.failure != nil {
		failure = r.failure.Error()
	}
	return AppendRow(append(appendInt(dst, len(failure)), failure...), &r.failedRow)
}

// readFailure decodes the error that another shard has encoded with appendFailure, and the row that caused the error.
// If there is an error, readFailure records both in r.
func (r *Run) readFailure(in *reader) {
	if failure, row := in.Bytes(), readRow(in, 0); len(failure) > 0 {
		r.noteFailure(&row, errors.New(string(failure)))
	}
}

// Restore loads the state that Run.Append has encoded on the previous shard. The run aliases state, so the caller must
// not modify those bytes. REQUIRES: the run has no rows yet.
func (r *Run) Restore(state []byte) error {
	in := &reader{Rest: state}
	version := in.Byte()
	r.passed, r.held = readInt(in), readInt(in)
	r.readFailure(in)
	r.collector.read(in)

	if r.err != nil {
		return r.err
	}
	if version != stateVersion || in.Failed || in.Left() > 0 {
		return errors.New("The state of the aggregation from another shard is damaged or of an unknown version")
	}
	return nil
}

// Finish runs the stages after the first one and returns the result of the aggregation. All rows must have been added.
func (r *Run) Finish() (*Result, error) {
	if err := r.completeRows(true); err != nil || r.failure != nil {
		return nil, cmp.Or(err, r.failure)
	}

	var rows []*Row
	total, collector := r.passed, r.collector
	for i, s := range r.p.stages[1:] {
		// Each stage reads the rows that the collector (the sorter or grouper) of the previous stage has gathered.
		before := r.p.stages[i]
		rows = collector.rows()
		if before.grouping != nil || before.sorting.setsTotal {
			total = len(rows)
		}

		r.held, collector = 0, nil
		if s.sorting != nil || s.grouping != nil {
			collector = r.newCollector(s)
		}
		if s.normalizes {
			normalize(rows, len(r.p.input.Given)-1)
		}

		for j := 0; j < len(rows) && r.err == nil; j++ {
			rows[j].Rank = float64(j)
			passes, err := r.evaluate(s, rows[j])
			switch {
			case err != nil:
				return nil, cmp.Or(r.err, err)
			case !passes:
				total--
			case collector != nil:
				collector.add(rows[j])
			default:
				// A stage without a collector leaves its output in rows. Dropped and collected rows become nil.
				r.hold(rows[j].size())
				continue
			}
			rows[j] = nil
		}
	}

	result := r.resultOf(rows, total)
	r.spend(batchUnits)
	if r.err != nil {
		return nil, r.err
	}
	return result, nil
}

// normalize divides each row's score, which is in the given slot, by the highest score of all rows.
func normalize(rows []*Row, slot int) {
	best := 0.0
	for _, row := range rows {
		best = max(best, row.Values[slot].Number)
	}
	if best > 0 && !math.IsInf(best, 0) {
		for _, row := range rows {
			row.Values[slot].Number /= best
		}
	}
}

// resultOf converts the final rows into a Result. It skips nil entries, which stand for rows that a FILTER has
// dropped.
func (r *Run) resultOf(rows []*Row, total int) *Result {
	result := &Result{Total: int64(total)}
	for i := 0; i < len(rows) && !r.p.onlyCounts && r.spend(unitsPerStep*len(r.p.output)); i++ {
		if rows[i] != nil {
			result.Rows = append(result.Rows, r.outputOf(rows[i]))
			rows[i] = nil
		}
	}
	return result
}

// outputOf converts a row that has passed the last stage into the name and value pairs of the reply.
func (r *Run) outputOf(row *Row) Output {
	values := row.Values
	out := Output{Pairs: make([]Pair, 0, len(r.p.output))}
	if r.p.input.Form.WithScores && !r.p.isGrouped {
		// The score is the last of the leading columns.
		out.Score = values[len(r.p.input.Given)-1].Number
	}
	for _, c := range r.p.output {
		if values[c.slot].Kind != expression.Missing && r.hold(len(c.name)) {
			out.Pairs = append(out.Pairs, Pair{c.name, values[c.slot]})
		}
	}

	// The column of LOAD * holds alternating names and values. Names that the output already has are skipped.
	if r.p.all != nil {
		for all := values[r.p.all.slot].Items(); len(all) >= 2 && r.spend(unitsPerStep); all = all[2:] {
			if !r.p.shown[string(all[0].Text)] {
				out.Pairs = append(out.Pairs, Pair{string(all[0].Text), all[1]})
			}
		}
	}
	return out
}
