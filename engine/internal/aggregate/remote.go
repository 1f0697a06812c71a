package aggregate

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
)

// A Cursor can read documents that are on other shards. It first asks each shard for a window, which holds references
// (keys and sort values) to the shard's next rows in sort order. The Cursor merges the windows, and later asks for the
// full rows that a page needs. The other shards keep no position, so a request (question) gets the same response
// (answer) whenever it is sent. The messages have no checksum, because the connection between the nodes adds one.
//
//	question = version askWindow count room (0 | 1 reference) [census]
//	answer   = Run.passed failure row [census] (1 reference)* 0 isCut
//
//	question = version askRows reference*
//	answer   = (passes [output])*

// Remote sends a cursor's encoded request to another shard, where Page.Answer handles it, and waits for the response.
type Remote func(question []byte) (answer []byte, err error)

const (
	remoteVersion      = 1
	askWindow, askRows = 'w', 'r'

	// These are soft limits on the sizes of messages, so that a cursor does not congest the connection between two
	// nodes. A message ends after the row that reaches the limit.
	questionBytes     = 64 << 10
	windowAnswerBytes = 4 << 20
	rowsAnswerBytes   = 1 << 20
)

var errRemote = errors.New("The message of a cursor from another shard is damaged or of an unknown version")

// Answer handles a request that a Cursor on another shard has sent through a Remote. The response holds either the
// keys and sort values of this shard's next rows, or the full rows for the requested keys.
func (page Page) Answer(question []byte) (answer []byte, err error) {
	in := &reader{Rest: question}
	run := page.Pipeline.Start(page.Source)
	switch version, kind := in.Byte(), in.Byte(); {
	case version == remoteVersion && kind == askWindow:
		return page.answerWindow(run, in)
	case version == remoteVersion && kind == askRows:
		return run.answerRows(in)
	}
	return nil, errRemote
}

func appendReference(dst []byte, ref *Row) []byte { return AppendRow(appendInt(dst, ref.part), ref) }

func (p *Pipeline) readReference(in *reader) *Row {
	part := readInt(in)
	ref := readRow(in, len(p.input.Given)+len(p.stages[0].sorting.keys))
	ref.Key, ref.part = bytes.Clone(ref.Key), part // A window must not keep the whole message alive.
	return &ref
}

// appendOptional encodes a reference that may be nil.
func appendOptional(dst []byte, ref *Row) []byte {
	if ref == nil {
		return append(dst, 0)
	}
	return appendReference(append(dst, 1), ref)
}

func (p *Pipeline) readOptional(in *reader) *Row {
	if in.Byte() == 0 {
		return nil
	}
	return p.readReference(in)
}

// answerWindow scans this shard for another shard's mergeWindow. The question holds a row count, a memory limit, the
// row after which to begin, and optionally a census.
func (page Page) answerWindow(run *Run, in *reader) ([]byte, error) {
	w := newWindow(run, nil, readInt(in), min(readInt(in), page.Room))
	w.after = run.p.readOptional(in)
	if in.Left() > 0 {
		w.census = run.p.readCensus(in)
	}
	run.collector = w
	if in.Failed {
		return nil, errRemote
	}

	if err := page.Scan(run); err != nil {
		return nil, err
	}
	answer := run.appendFailure(appendInt(nil, run.passed))
	rows := w.rows()
	if w.census != nil {
		answer = w.census.appendAnswer(answer)
	}

	// A byte 1 precedes each reference, and a byte 0 ends the list. The final flag says whether rows were left out.
	for limit := len(answer) + windowAnswerBytes; len(rows) > 0 && len(answer) < limit; rows = rows[1:] {
		answer = appendReference(append(answer, 1), rows[0])
	}
	return appendBool(append(answer, 0), len(rows) > 0 || w.last != nil), run.err
}

// mergeWindow asks another shard for the keys and sort values of its next rows, and merges these references into w.
// Each reference records the given shard number, so that its row can be loaded from there later.
func (r *Run) mergeWindow(w *window, remote Remote, shard uint8) error {
	question := appendOptional(appendInt(appendInt([]byte{remoteVersion, askWindow}, w.count), w.room), w.after)
	if w.census != nil {
		question = w.census.appendQuestion(question)
	}
	answer, err := remote(question)
	if err != nil {
		return err
	}

	in := &reader{Rest: answer}
	r.passed += readInt(in)
	r.readFailure(in)
	if w.census != nil {
		w.census.merge(r, in)
	}

	// A byte 1 precedes each reference, and a byte 0 ends the list.
	var ref *Row
	for in.Byte() != 0 && r.spend(unitsPerStep) {
		ref = r.p.readReference(in)
		ref.shard = shard
		w.addReference(ref)
	}

	isCut := in.Byte() != 0
	if in.Failed {
		return cmp.Or(r.err, errRemote)
	} else if isCut && ref != nil { // The rows that the shard has left out may precede any row behind its last one.
		w.endAt(ref)
	}
	return r.err
}

// answerRows loads the rows for another shard's references, until the answer is full. Each reference yields a byte 1
// and its row, or a byte 0 if a filter drops the row.
func (r *Run) answerRows(in *reader) (answer []byte, err error) {
	for in.Left() > 0 && len(answer) < rowsAnswerBytes {
		ref := r.p.readReference(in)
		if in.Failed {
			return nil, errRemote
		}
		switch out, passes, err := r.resolve(ref); {
		case err != nil && len(answer) > 0: // The error belongs to the page that reaches this row.
			return answer, r.err
		case err != nil:
			return nil, err
		case passes:
			answer = out.append(append(answer, 1))
		default:
			answer = append(answer, 0)
		}
	}
	return answer, nil
}

func (out *Output) append(dst []byte) []byte {
	dst = appendInt(appendFloat(dst, out.Score), len(out.Pairs))
	for _, pair := range out.Pairs {
		dst = pair.Value.Append(append(appendInt(dst, len(pair.Name)), pair.Name...))
	}
	return dst
}

// resolver loads the full rows for the references (keys and sort values) of one cursor page, in order. The documents
// may be on this shard or on other shards.
type resolver struct {
	run      *Run
	remotes  []Remote
	loaded   []reader // loaded[i] holds the encoded rows that were prefetched from remotes[i] and are not yet used.
	resolved int
}

// next loads the row for refs[0], and reports whether the row passes the filters. If the document is on another shard,
// next also prefetches that shard's rows for the following references, so later calls must continue in the order of
// refs. wanted is an estimate of the number of rows that the caller still needs.
func (s *resolver) next(refs []*Row, wanted int) (out Output, passes bool, err error) {
	shard := refs[0].shard
	s.resolved++
	// The number 0 stands for the local shard, and the remote shards are numbered from 1.
	if shard == 0 {
		return s.run.resolve(refs[0])
	}

	in := &s.loaded[shard-1]
	if in.Left() == 0 {
		// The batches grow, so that a FILTER that drops most rows does not cause a round trip for each few rows.
		question := []byte{remoteVersion, askRows}
		for i := 0; i < min(len(refs), max(wanted, s.resolved)) && len(question) < questionBytes; i++ {
			s.run.spend(1)
			if refs[i].shard == shard {
				question = appendReference(question, refs[i])
			}
		}

		if in.Rest, err = s.remotes[shard-1](question); err != nil {
			return out, false, err
		}
	}

	if passes = in.Byte() != 0; passes {
		out = Output{Score: readFloat(in), Pairs: make([]Pair, in.Count(2))}
		for i := range out.Pairs {
			out.Pairs[i] = Pair{string(in.Bytes()), expression.Read(in)}
		}
	}
	if in.Failed {
		return out, false, errRemote
	}
	return out, passes, nil
}
