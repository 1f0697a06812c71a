package aggregation

import (
	"encoding/binary"
	"errors"

	"github.com/laurocaetano/foxtail/engine/binread"
	"github.com/laurocaetano/foxtail/engine/internal/aggregate"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/search"
	"github.com/laurocaetano/foxtail/engine/search/words"
)

const errBelowLevel core.Error = "ERR Aggregations are not supported: use FT.SEARCH"

var _ = core.RegisterQuery("ft.aggregate", -3, errBelowLevel, cmdAggregate)

// compiledBytesPerStep is the number of bytes of expressions and paths whose parsing counts as one step of work.
const compiledBytesPerStep = 4

func cmdAggregate(c *core.Call, v *core.Visit) (continues bool) {
	page, wantsPage := c.Reply.(pageReply)
	var o options
	if v.Failed(o.parse(c)) {
		return false
	}
	request := v.Parse(o.query)
	if request == nil {
		return false
	}
	q := v.Begin(request.Timeout)
	if q == nil || v.Failed(q.Work(o.steps.Bytes()/compiledBytesPerStep)) {
		return false
	}
	pipeline, err := o.steps.Compile(aggregate.Input{
		Definition: v.Definition, Dialect: request.Dialect, Request: request,
		HidesScore: o.form.WithScores && !o.addsScores, Form: o.form,
	})
	if v.Failed(err) {
		return false
	}
	if wantsPage && o.withCursor {
		v.Failed(o.fill(page, c, q, request, pipeline))
		return false
	}
	var state progress
	if v.Failed(state.read(v.Found)) {
		return false
	}
	if isAlone := v.IsLast && len(v.Found) == 0; request.WithScores && !isAlone && !state.isCounted {
		counts, err := q.Count(request)
		state.counts.Add(counts)
		state.isCounted, v.Again = v.IsLast, v.IsLast
		v.Found = state.appendCounts(nil)
		return !v.Failed(err)
	}
	run := pipeline.Start(q)
	if c.IsApplying() && v.Failed(charge(q, request, pipeline)) || v.Failed(state.scan(q, request, run)) {
		return false
	}
	if !v.IsLast {
		v.Found, err = run.Append(state.appendCounts(nil))
		return !v.Failed(err)
	}
	if result, err := run.Finish(); !v.Failed(err) {
		o.reply(c, pipeline, result)
	}
	return false
}

// charge computes the price (the metered work) of an aggregation from the number and size of the matching documents,
// and charges it to q. All nodes must charge the same price, so the price cannot be the steps that the pipeline
// actually takes, which depend on the order of the documents.
func charge(q core.Query, request *search.Request, pipeline *aggregate.Pipeline) error {
	rows, bytes := 0, 0
	unscored := *request
	unscored.WithScores = false
	err := q.Scan(&unscored, nil, true, func(hit *search.Hit, _ search.Stored) error {
		_, _, size, _ := q.Open(hit.Part, hit.Key)
		rows, bytes = rows+1, bytes+len(hit.Key)+size
		return q.Work(1)
	})
	if err == nil {
		q.Price(pipeline.Price(rows, bytes))
	}
	return err
}

func (o *options) reply(c *core.Call, pipeline *aggregate.Pipeline, result *aggregate.Result) {
	if !o.withCursor {
		if !o.withCount {
			result.Total = pipeline.StreamedTotal(result, c.Proto())
		}
		result.Write(c)
		return
	}
	c.Array(2)
	result.Write(c)
	c.Int(0)
}

// progress is the partial result of FT.AGGREGATE that each shard passes to the next shard. The code that relays the
// encoded result adds a checksum, and the encodings of counts and run each carry a version.
type progress struct {
	isCounted bool // isCounted is true once counts includes the scoring statistics of all shards.
	counts    search.Counts
	// run is the pipeline state as encoded by aggregate.Run.Append, or empty if no shard has run the pipeline yet.
	run []byte
}

// appendCounts appends the encoding of p.counts and p.isCounted to dst. The caller appends the pipeline state, if any.
func (p *progress) appendCounts(dst []byte) []byte {
	counts := p.counts.Append(nil)
	dst = append(binary.AppendUvarint(dst, uint64(len(counts))), counts...)
	if p.isCounted {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func (p *progress) read(found []byte) (err error) {
	if len(found) == 0 {
		return nil
	}
	in := binread.Reader{Rest: found}
	p.counts, err = words.ParseCounts(in.Bytes())
	p.isCounted = in.Byte() != 0
	if p.run = in.Rest; in.Failed {
		return errors.New("The state of the aggregation from another shard is incomplete")
	}
	return err
}

// scan restores the pipeline state of the previous shards into run, and then adds this shard's matching documents.
func (p *progress) scan(q core.Query, request *search.Request, run *aggregate.Run) error {
	if len(p.run) > 0 {
		if err := run.Restore(p.run); err != nil {
			return err
		}
	}
	if p.isCounted {
		return q.Scan(request, &p.counts, run.OpensDocuments(), run.AddHit)
	}
	return q.Scan(request, nil, run.OpensDocuments(), run.AddHit)
}
