package sim

import (
	"fmt"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// once is a client's state for retrying unanswered writes with the ONCE command. In the history, a retried write is a
// single call, which lasts from the first attempt to the final reply. That reply must arrive by the end of the run.
type once struct {
	id     string // session ID from ONCE NEW; empty before the first session
	number int
	again  []*op // unanswered writes that must be sent again
}

// use wraps a third of the eligible writes in ONCE, so that they can be retried. A transaction that depends on WATCH
// is not eligible, because the WATCH does not carry over to a new connection.
func (x *once) use(o *op) {
	blocks := o.Kind == history.BlockingPop || o.Kind == history.BlockingMove
	isEligible := !o.reads() && o.Kind != history.Exec && !blocks
	if x.id == "" || !isEligible || o.session.rand.IntN(3) > 0 {
		return
	}

	x.number++
	o.once = []string{"ONCE", x.id, fmt.Sprint(x.number)}
}

// askAgain resends the unanswered ONCE writes. It does nothing while a WATCH awaits its EXEC, because a resent
// transaction would clear that WATCH.
func (s *session) askAgain() {
	if s.watch != nil {
		return
	}
	for _, o := range s.once.again {
		o.p = s.p
		o.replies = 0
		s.queue = append(s.queue, o)
		s.out = o.request(s.out)
	}
	s.once.again = nil
}

// willAskAgain queues the request for a retry if it uses ONCE, and reports whether it did so.
func (o *op) willAskAgain() bool {
	if o.once == nil {
		return false
	}
	// The retry may take effect after later requests, so it has no place in the connection's order. From now on, a
	// refusal says nothing about earlier attempts.
	o.Seq = 0
	o.session.once.again = append(o.session.once.again, o)
	return true
}

// askedAgain are the error codes after which a client can't know whether an earlier attempt was applied.
var askedAgain = map[string]bool{"-UNCERTAIN": true, "-MASTERDOWN": true, "-LOADING": true, "-BUSY": true, "-NOSPACE": true, "-TRYAGAIN": true}
