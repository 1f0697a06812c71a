package hybrid

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/laurocaetano/foxtail/engine/binread"
	"github.com/laurocaetano/foxtail/engine/internal/aggregate"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/search"
	"github.com/laurocaetano/foxtail/engine/search/words"
)

// progress is the partial result of FT.HYBRID that each shard passes to the next shard. The shards are visited twice:
// first to collect the term statistics for text scoring, and then to collect the hits. The code that relays the result
// adds a checksum to this encoding:
//
//	version isCounted counts (n (key score row){n}){2}
//
// A row is empty if the first ranking has it already.
type progress struct {
	isCounted     bool // isCounted is true once counts includes the term statistics of all shards.
	counts        search.Counts
	text, nearest ranking
	// rows holds the encoded rows of hits from earlier shards, by key. Those hits have Part == elsewhere.
	rows map[string][]byte
}

const (
	progressVersion = 1
	elsewhere       = -1
)

var errProgress = errors.New("The state of the hybrid query from another shard is damaged or of an unknown version")

// read decodes the result of encode from the previous shard. found is empty on the first visit.
func (p *progress) read(found []byte, work func(steps int) error) (err error) {
	if len(found) == 0 {
		return nil
	}

	in := &binread.Reader{Rest: found}
	if in.Byte() != progressVersion {
		return errProgress
	}
	p.isCounted = in.Byte() != 0
	p.rows = map[string][]byte{}
	p.counts, err = words.ParseCounts(in.Bytes())

	for _, r := range []*ranking{&p.text, &p.nearest} {
		for n := in.Count(1); n > 0 && !in.Failed && err == nil; n-- {
			hit := search.Hit{Part: elsewhere, Key: in.Bytes(), Score: math.Float64frombits(in.Uint64())}
			// The row is empty if the text ranking has already supplied the row of this key.
			if row := in.Bytes(); len(row) > 0 {
				p.rows[string(hit.Key)] = row
			}
			*r, err = append(*r, hit), work(1)
		}
	}

	if err == nil && (in.Failed || in.Left() > 0) {
		return errProgress
	}
	return err
}

// encode returns the progress for the next shard, with the rows of this shard's hits.
func (p *progress) encode(run *aggregate.Run, work func(steps int) error) ([]byte, error) {
	state := []byte{progressVersion, 0}
	if p.isCounted {
		state[1] = 1
	}
	state = appendBytes(state, p.counts.Append(nil))

	isWritten := map[string]bool{}
	for _, r := range []ranking{p.text, p.nearest} {
		state = binary.AppendUvarint(state, uint64(len(r)))
		for _, hit := range r {
			var encoded []byte
			switch {
			case isWritten[string(hit.Key)]:
				// A document in both rankings carries its row only in the first ranking.
			case hit.Part == elsewhere:
				encoded = p.rows[string(hit.Key)]
			default:
				row, err := run.Load(hit.Part, hit.Key)
				if err != nil {
					return nil, err
				}
				encoded = aggregate.AppendRow(nil, &row)
			}

			isWritten[string(hit.Key)] = true
			state = binary.LittleEndian.AppendUint64(appendBytes(state, hit.Key), math.Float64bits(hit.Score))
			state = appendBytes(state, encoded)
			if err := work(1 + len(encoded)/copiedBytesPerStep); err != nil {
				return nil, err
			}
		}
	}
	return state, nil
}

func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// search runs both subqueries on this shard, and keeps the best hits of all shards so far.
func (p *progress) search(q core.Query, r *request, s subqueries) error {
	var counts *search.Counts
	if p.isCounted {
		counts = &p.counts
	}
	text, err := q.Search(s.text, counts)
	if err != nil {
		return err
	}
	nearest, err := q.Search(s.nearest, nil)
	if err != nil {
		return err
	}
	p.text, p.nearest = p.text.merge(text.Hits, r.window), p.nearest.merge(within(nearest.Hits, r.radius), r.k)
	return q.Work(len(p.text) + len(p.nearest))
}

// row returns the candidate's pipeline row, loaded from this shard or decoded from an earlier shard's result. The key
// and score columns are left for setGiven to fill.
func (p *progress) row(c *candidate, pipeline *aggregate.Pipeline, run *aggregate.Run) (aggregate.Row, error) {
	if c.part != elsewhere {
		return run.Load(c.part, c.key)
	}
	in := &binread.Reader{Rest: p.rows[string(c.key)]}
	row := pipeline.ReadRow(in)
	if in.Failed {
		return row, errProgress
	}
	return row, nil
}
