package core

// LongScript names work that needs a verdict: the N-th long script or command of an entry, from 0 on.
type LongScript struct {
	Entry uint64
	N     int
	// Query is the number of a long query inside that script, from 1 on; 0 names the script or command itself.
	Query int
}

// Whole returns the name of the script that a query is part of. For other work, it returns s.
func (s LongScript) Whole() LongScript { return LongScript{Entry: s.Entry, N: s.N} }

// RestOf returns the name under which KillRest is proposed for an entry.
func RestOf(entry uint64) LongScript { return LongScript{Entry: entry, N: longWorkMax} }

// longWorkMax is above the number of commands that an entry can have.
const longWorkMax = 1 << 30

// Verdict is what becomes of a long script or command.
type Verdict uint8

const (
	Undecided Verdict = iota
	Keep
	Kill       // undo the work: a client has asked for that
	KillMemory // undo the work: it takes too much memory
	Timeout    // from level 5 on: fail the query, which has run out of time
	KillRest   // from level 5 on: Kill, and refuse all further expensive commands and scripts of the entry
)

// Verdicts holds the verdicts that were found in the log. Whoever applies entries must show it the later entries, too,
// since a verdict follows the entry that it concerns. The zero value is empty.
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

// Final is a function for Engine.OnLong when the whole log has been noted and no leader can decide any more. Work
// without a verdict is kept.
func (vs *Verdicts) Final(s LongScript, ended bool) Verdict {
	if v := vs.Of(s); v != Undecided || !ended {
		return v
	}
	return Keep
}

// Forget drops the verdicts on entries up to an index.
func (vs *Verdicts) Forget(applied uint64) {
	for s := range vs.known {
		if s.Entry <= applied {
			delete(vs.known, s)
		}
	}
}

// ReadDecision returns the decision in an entry's data, if that is what the entry is for.
func ReadDecision(data []byte) (s LongScript, v Verdict, ok bool) {
	if len(data) < 2 || data[1] != opDecide {
		return s, 0, false
	}
	r := batchReader{data: data, pos: 2}
	s, v = r.decision()
	return s, v, r.err == nil
}

// decision reads: entry n (query<<8 | verdict).
func (r *batchReader) decision() (s LongScript, v Verdict) {
	s.Entry, s.N = r.uint(), int(min(r.uint(), longWorkMax))
	both := r.uint()
	if s.Query, v = int(both>>8), Verdict(both); v == Undecided || v > KillRest {
		r.fail("a verdict that is none")
	}
	return s, v
}

// Decide adds the decision on a long script or command, which must be the first operation.
func (b *BatchWriter) Decide(s LongScript, v Verdict) {
	b.begin(opDecide)
	b.uint(s.Entry)
	b.uint(uint64(s.N))
	b.uint(uint64(s.Query)<<8 | uint64(v))
}
