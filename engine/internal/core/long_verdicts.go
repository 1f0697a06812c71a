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

// RestOf returns an identifier that covers all remaining long-running scripts and commands of a log entry. A node uses
// it to propose killing all of them at once (KillRest).
func RestOf(entry uint64) LongScript { return LongScript{Entry: entry, N: longWorkMax} }

// longWorkMax exceeds the number of commands in any log entry, so RestOf can use it as a reserved value of
// LongScript.N.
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

// Note records the decision to keep or undo a long script or command, if the committed entry's data holds one. Entries
// must be passed in log order, because only the first decision about the same work counts.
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

// Of returns the recorded decision to keep or undo the script, command or query s, or Undecided. If s has no decision
// of its own, the decision about its enclosing script applies, or else the decision about the rest of its log entry.
func (vs *Verdicts) Of(s LongScript) Verdict {
	if v := vs.known[s]; v != Undecided || len(vs.known) == 0 {
		return v
	}
	if v := vs.known[s.Whole()]; v != Undecided {
		return v
	}
	return vs.known[RestOf(s.Entry)]
}

// Final returns the recorded decision to keep or undo s, or Keep if s has finished without a decision. It is the
// Engine.OnLong callback for replaying a complete log, when no leader can add decisions.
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

// decision decodes opDecide, the log operation that keeps or undoes a long script or command. The operands are three
// varints: the entry index, LongScript.N, and LongScript.Query<<8 | Verdict.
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
