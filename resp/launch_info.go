package resp

import "encoding/binary"

// launches knows how each node was started, in the form of package launch. A node tells the others when it reaches
// them, so that RAFT STATUS has the command that starts it when it is gone.
//
//	message = node 8 | text
type launches struct {
	*env
	own    string            // Options.Launch
	others map[uint64]string // by number
}

const (
	// launchMax is the most bytes that are kept for a node.
	launchMax = 16 << 10
	// peerLaunch, with an ID, is the field in which a node passes on how one was started that it can't reach.
	peerLaunch = peerPrefix + "_launch:"
)

func (l *launches) init(e *env, own string) {
	*l = launches{env: e, own: own, others: map[uint64]string{}}
	e.peers.onMessage(castLaunch, l.onMessage)
	if own != "" && len(own) <= launchMax {
		e.peers.onReached(l.tell)
	}
}

func (l *launches) tell() {
	b := binary.LittleEndian.AppendUint64([]byte{castVersion, castLaunch}, l.replica.Status().Number)
	l.peers.cast(append(b, l.own...))
}

func (l *launches) onMessage(body []byte) error {
	if len(body) < 8 || len(body) > 8+launchMax {
		return errNotWhole
	}
	l.others[binary.LittleEndian.Uint64(body)] = string(body[8:])
	return nil
}

// fields returns names and values for RAFT STATUS: of this node, and of the members that it has no link to.
func (l *launches) fields(members []MemberStatus) (texts []string) {
	if l.own != "" {
		texts = append(texts, "launch", l.own)
	}
	for _, m := range members {
		if text := l.others[m.Number]; text != "" && !m.Active {
			texts = append(texts, peerLaunch+m.ID, text)
		}
	}
	return texts
}
