package cluster

import (
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"
)

// lookaheadMachine is a state machine that must see later entries before it applies an earlier entry, because a later
// entry can decide the earlier entry's outcome.
type lookaheadMachine interface {
	Foresee(data []byte)
}

// WholeBatch returns the batch in an entry of the log. It returns nil if the entry has no batch or only a fragment of
// one: a fragment can begin in the middle of a client's value, which must not be read as an operation.
func WholeBatch(e *pb.Entry) ([]byte, error) {
	if e.GetType() != pb.EntryNormal || len(e.GetData()) == 0 {
		return nil, nil
	}
	h, data, err := decodeEntry(e.GetData())
	if err != nil {
		return nil, fmt.Errorf("entry %d: %w", e.GetIndex(), err)
	}
	if h.fragment.total != 0 {
		return nil, nil
	}
	return data, nil
}

// lookAhead passes the unapplied entries up to index last to the state machine's Foresee method, if it has that
// method. It applies nothing.
func (g *group) lookAhead(last uint64) error {
	f, ok := g.sm.(lookaheadMachine)
	for next := g.applied + 1; ok && next <= last; {
		ents, err := g.st.Entries(next, last+1, turnBytesMax)
		if err != nil {
			return fmt.Errorf("group %d: %w", g.id, err)
		}
		for _, e := range ents {
			data, err := WholeBatch(e)
			if err != nil {
				return fmt.Errorf("group %d: %w", g.id, err)
			}
			f.Foresee(data)
		}
		next += uint64(len(ents))
	}
	return nil
}
