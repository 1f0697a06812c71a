package sim

import (
	"io"
	"slices"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/internal/audit"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// auditRequest is one request of an audit, on a connection of its own.
type auditRequest struct {
	asyncClient
	*audit.Request
	replies int
	isDone  bool
}

// Ask implements audit.Cluster.
func (c auditedCluster) Ask(timeout time.Duration, requests []*audit.Request) {
	var all []*auditRequest
	for i, request := range requests {
		q := &auditRequest{Request: request}
		q.asyncClient = asyncClient{w: c.w, rand: c.w.rng("audit", i), of: q, p: c.procs[request.Node]}
		all = append(all, q)
		q.start()
	}
	isOpen := func(q *auditRequest) bool { return !q.isDone }
	for end := c.w.now + timeout; c.w.now < end && slices.ContainsFunc(all, isOpen); {
		c.w.runFor(5 * time.Millisecond)
	}
	for _, q := range all {
		q.finish(respclient.Value{}, errTimeout)
	}
}

func (q *auditRequest) start() {
	p := q.p
	switch {
	case p.node == nil:
		q.finish(respclient.Value{}, syscall.ECONNREFUSED)
	case q.Commands == nil:
		// A request without commands stands for /readyz.
		p.post(func() {
			var reply respclient.Value
			if err := p.core.Readiness(); err != nil {
				reply = audit.NotReady(err.Error())
			}
			q.finish(reply, nil)
		})
	default:
		q.w.net.connect(q.w.outside, p, p.acceptClient, q.connected)
	}
}

func (q *auditRequest) connected(sock *socket, err error) socketHandler {
	if err != nil || q.isDone {
		q.finish(respclient.Value{}, err)
		if sock != nil {
			sock.abort()
		}
		return nil
	}
	q.sock = sock
	q.w.after(0, func() { q.send(q.Commands...) })
	return &q.asyncClient
}

func (q *auditRequest) received(v respclient.Value) {
	q.replies++
	if q.replies == len(q.Commands) {
		q.finish(v, nil)
	}
}

func (q *auditRequest) dropped() { q.finish(respclient.Value{}, io.EOF) }

func (q *auditRequest) finish(reply respclient.Value, err error) {
	if !q.isDone {
		q.isDone = true
		q.Reply, q.Err = reply, err
		q.hangUp()
	}
}
