package input

import (
	"encoding/binary"
	"errors"
	"time"
)

// Patience tells all nodes that a request with very many arguments is under way. Some passes over the arguments cannot
// be suspended, such as the checks of permissions and slots, and a node sends no heartbeat during such a pass. The node
// of the client therefore announces the request from its arrival until its reply, and every node lengthens its election
// timeout meanwhile. A lost announcement can cost an election, but never safety.
//
// More than ManyArgs channels or patterns have the same effect while they are removed, sent to other nodes in bulk or
// visited at once, and so does a transaction that changes more than 65,536 subscriptions.
type Patience struct {
	// Broadcast sends a message to Receive at the other nodes.
	Broadcast func(message []byte)
	// Extend lengthens this node's election timeout by extra, until a time.
	Extend func(extra, until time.Duration)

	sent, sentAt time.Duration
	extra, until time.Duration
}

const (
	patiencePerArg = 2 * time.Microsecond
	patienceMax    = 4 * time.Second // so that a silent failure of the leader is still noticed soon
	patienceRepeat = 100 * time.Millisecond
	patienceLinger = time.Second // for followers that apply the request after its reply
)

// Announce is called repeatedly while a request with so many arguments is under way.
func (p *Patience) Announce(args int, now time.Duration) {
	extra := min(time.Duration(args)*patiencePerArg, patienceMax)
	if args <= ManyArgs || extra < p.sent+patienceRepeat && now < p.sentAt+patienceRepeat {
		return
	}
	p.sent, p.sentAt = extra, now
	p.Broadcast(binary.AppendUvarint(nil, uint64(extra)))
	p.extend(extra, now)
}

// Receive takes the announcement of another node.
func (p *Patience) Receive(message []byte, now time.Duration) error {
	extra, size := binary.Uvarint(message)
	if size <= 0 {
		return errors.New("the announcement of a long request is truncated")
	}
	p.extend(time.Duration(min(extra, uint64(patienceMax))), now)
	return nil
}

func (p *Patience) extend(extra, now time.Duration) {
	if now >= p.until {
		p.extra = 0
	}
	p.extra = max(p.extra, extra)
	p.until = max(p.until, now+extra+patienceLinger)
	p.Extend(p.extra, p.until)
}
