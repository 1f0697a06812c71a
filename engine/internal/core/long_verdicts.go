package core

// LongScript identifies a script or command that has exceeded its work budget, and so needs a Verdict. N numbers such
// work within the log entry, starting at 0.
type LongScript struct {
	Entry uint64
	N     int
	// Query is the number of a long query inside that script, from 1 on; 0 names the script or command itself.
	Query int
}

// Whole returns the identifier of the script that contains the query s. If s is not a query in a script, Whole returns
// s.
func (s LongScript) Whole() LongScript { return LongScript{Entry: s.Entry, N: s.N} }

// RestOf returns the identifier that stands for all remaining long work of an entry. The verdict KillRest is proposed
// under this identifier.
func RestOf(entry uint64) LongScript { return LongScript{Entry: entry, N: longWorkMax} }

// longWorkMax is above the number of commands that an entry can have.
const longWorkMax = 1 << 30

// Verdict is the decision, replicated through the log, to keep or undo a script or command that has exceeded its work
// budget.
type Verdict uint8

const (
	Undecided Verdict = iota
	Keep
	Kill       // undo the work: a client has asked for that
	KillMemory // undo the work: it takes too much memory
	Timeout    // from level 5 on: fail the query, which has run out of time
	KillRest   // from level 5 on: Kill, and refuse all further expensive commands and scripts of the entry
)

// Verdicts collects the keep-or-undo decisions found in the log. A verdict comes after the entry that it concerns, so
// the caller must pass committed entries to Note ahead of applying them. The zero value is empty.
type Verdicts struct{ known map[LongScript]Verdict }

// Note takes the verdict in the data of a committed entry, if there is one. Entries must come in the order of the log,
// because the first verdict counts.
func (vs *Verdicts) Note(data []byte) {
	s, v, ok := ReadDecision(data)
	if !ok || vs.Of(s) != Undecided {
		return
	}
	if vs.known == nil {
		vs.known = map[LongScript]Verdict{}
	}
	vs.known[s] = v
}

// Of returns the verdict on some work. Work without a verdict of its own shares that of its script, or of its entry.
func (vs *Verdicts) Of(s LongScript) Verdict {
	if v := vs.known[s]; v != Undecided || len(vs.known) == 0 {
		return v
	}
	if v := vs.known[s.Whole()]; v != Undecided {
		return v
	}
	return vs.known[RestOf(s.Entry)]
}

// Final is an Engine.OnLong callback for replaying a complete log, when no leader can add verdicts. It returns the
// recorded verdict, or Keep for finished work that has none.
func (vs *Verdicts) Final(s LongScript, ended bool) Verdict {
	if v := vs.Of(s); v != Undecided || !ended {
		return v
	}
	return Keep
}

// Forget drops the decisions to keep or undo long-running work for all log entries up to and including the given
// index.
func (vs *Verdicts) Forget(applied uint64) {
	for s := range vs.known {
		if s.Entry <= applied {
			delete(vs.known, s)
		}
	}
}

// ReadDecision decodes a log entry that BatchWriter.Decide wrote. For any other entry, ok is false.
func ReadDecision(data []byte) (s LongScript, v Verdict, ok bool) {
	if len(data) < 2 || data[1] != opDecide {
		return s, 0, false
	}
	r := batchReader{data: data, pos: 2}
	s, v = r.decision()
	return s, v, r.err == nil
}

// decision decodes the operands of opDecide, which are three varints: the entry index, LongScript.N, and query<<8 |
// verdict.
func (r *batchReader) decision() (s LongScript, v Verdict) {
	s.Entry, s.N = r.uint(), int(min(r.uint(), longWorkMax))
	both := r.uint()
	if s.Query, v = int(both>>8), Verdict(both); v == Undecided || v > KillRest {
		r.fail("a verdict that is none")
	}
	return s, v
}

// Decide adds the verdict to keep or undo a script or command that has exceeded its budget. It must be the batch's
// first operation.
func (b *BatchWriter) Decide(s LongScript, v Verdict) {
	b.begin(opDecide)
	b.uint(s.Entry)
	b.uint(uint64(s.N))
	b.uint(uint64(s.Query)<<8 | uint64(v))
}
