package resp

import "encoding/binary"

// launches records how each node was started, as text in the format of package launch. Each node sends its text to the
// nodes to which it connects, so that RAFT STATUS can show the command that restarts a node that is down. The message
// holds the 8-byte node number and the text:
//
//	message = node 8 | text
type launches struct {
	*env
	own    string            // own describes how this node was started (Options.Launch).
	others map[uint64]string // others describes how the other nodes were started, by node number.
}

const (
	// launchMax is the maximum size, in bytes, of the text that describes how one node was started.
	launchMax = 16 << 10
	// peerLaunch, followed by a node ID, names the RAFT STATUS field that says how an unreachable node was started.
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

// fields returns the RAFT STATUS fields, as alternating names and values, that say how this node and the unreachable
// members were started.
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
