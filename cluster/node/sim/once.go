package sim

import (
	"fmt"

	"github.com/laurocaetano/foxtail/cluster/node/history"
)

// once has what a client needs to send writes again when it got no reply to them. For its history, such a write is one
// call: it begins when it is sent first, and ends with a reply, which must be there in the end.
type once struct {
	id     string // of its session; "": none has begun
	number int
	again  []*op // to be sent on the next connection
}

// use makes some writes ones that can be sent again. One inside a transaction that depends on a WATCH can't: the next
// connection has none.
func (x *once) use(o *op) {
	if x.id == "" || o.reads() || o.Kind == history.Exec || o.Kind == history.BlockingPop || o.Kind == history.BlockingMove || o.session.rand.IntN(3) > 0 {
		return
	}
	x.number++
	o.once = []string{"ONCE", x.id, fmt.Sprint(x.number)}
}

// askAgain sends what got no reply before, unless an EXEC comes next whose WATCH another one would end.
func (s *session) askAgain() {
	if s.watch != nil {
		return
	}
	for _, o := range s.once.again {
		o.p, o.replies = s.p, 0
		s.queue = append(s.queue, o)
		s.out = o.request(s.out)
	}
	s.once.again = nil
}

// willAskAgain reports whether the request is one of ONCE, which goes on until it has a reply.
func (o *op) willAskAgain() bool {
	if o.once == nil {
		return false
	}
	o.Seq = 0 // it may happen after later requests. From now on, a refusal says nothing of the attempts before
	o.session.once.again = append(o.session.once.again, o)
	return true
}

// askedAgain are the error codes after which a client can't know whether an earlier attempt was applied.
var askedAgain = map[string]bool{"-UNCERTAIN": true, "-MASTERDOWN": true, "-LOADING": true, "-BUSY": true, "-NOSPACE": true, "-TRYAGAIN": true}
