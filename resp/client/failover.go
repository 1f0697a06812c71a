package client

import (
	"context"
	"time"
)

const (
	// overdueMax is how long a node must have answered no call, for a missed deadline to count as the node's failure.
	overdueMax = 500 * time.Millisecond
	// checkDelay is the time in which a reply to any other call makes the check of a node unnecessary. The delay also
	// limits the rate of checks.
	checkDelay = 100 * time.Millisecond
)

// blame decides whether to leave a node at which a call has failed. The call's reply was expected from the time due on.
//
// Services end contexts routinely, so an ended context alone says nothing about the node. But callers that always give
// up early must still get away from a paused node, so the pool checks the node in the background.
func (p *pool) blame(ctx context.Context, node int, due time.Time) {
	deadline, hasDeadline := ctx.Deadline()
	isLate := hasDeadline && !time.Now().Before(deadline) // A dial can notice the deadline before ctx does.
	hasEnded := isLate || ctx.Err() != nil
	isSilent := time.Since(due) > overdueMax && !p.hasRepliedSince(time.Now().Add(-overdueMax))
	if !hasEnded || isLate && isSilent {
		p.leave(node)
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if node == p.mu.node && !p.mu.isChecking {
		p.mu.isChecking = true
		go p.check(node, time.Now())
	}
}

// check leaves a node that neither answers a call after the given time, nor serves a new connection.
func (p *pool) check(node int, since time.Time) {
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.isChecking = false
	}()

	select {
	case <-p.life.Done():
		return
	case <-time.After(checkDelay):
	}
	if p.hasRepliedSince(since) || p.isServing(node) {
		return
	}
	if !p.hasRepliedSince(since) { // A busy node may have answered other calls meanwhile.
		p.leave(node)
	}
}

func (p *pool) hasRepliedSince(t time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.lastReply.After(t)
}

// isServing reports whether a node accepts a new connection and serves PING, within DialTimeout for each. Unlike
// isAlive, it logs in, because a node that is cut off from its cluster still replies NOAUTH.
func (p *pool) isServing(node int) bool {
	connecting, cancel := context.WithTimeout(p.life, p.opt.DialTimeout)
	defer cancel()
	c, err := p.connect(connecting, node)
	if err != nil {
		return false
	}
	defer p.drop(c)

	pinging, cancel := context.WithTimeout(p.life, p.opt.DialTimeout)
	defer cancel()
	return c.ping(pinging) == nil
}

// isAlive reports whether a node answers PING on a new connection in the given time. An error reply counts as an
// answer.
func (p *pool) isAlive(ctx context.Context, node int, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	c, err := p.dial(ctx, node)
	if err != nil {
		return false
	}
	defer c.Close()
	_, err = c.roundTrip(ctx, pingRequest)
	return err == nil
}

// stepAside frees the slot of a write that must stay at a silent node, so that the write keeps out no call which
// another node can serve. If all slots are taken, no other call can notice the silence, so the pool leaves the node.
func (p *pool) stepAside(node int) {
	if len(p.ordinary) == cap(p.ordinary) {
		p.leave(node)
	}
	<-p.ordinary
}

// leave moves on from a node to the next one, unless another call has done so.
func (p *pool) leave(node int) {
	p.mu.Lock()
	var idle []*conn
	if p.mu.node == node {
		p.mu.node = (node + 1) % len(p.addrs)
		idle, p.mu.idle = p.mu.idle, nil
	}
	p.mu.Unlock()
	for _, c := range idle {
		c.Close()
	}
}
