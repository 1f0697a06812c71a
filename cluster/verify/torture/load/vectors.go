package load

import (
	"fmt"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history/vectorsets"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

const (
	vectorClients   = 3
	perVectorOfRate = 10 // about one call in this many concerns vectors
)

// vectors holds the history of writes and queries on vector sets, for check L11.
type vectors struct {
	mu      sync.Mutex
	history vectorsets.History
}

// useVectors adds, replaces and removes vectors, and asks for the nearest ones.
func (l *Load) useVectors(id int) {
	c := l.newClient(id)
	s := &l.vectors
	defer c.close()
	every := 2 * int64(time.Second) * vectorClients * perVectorOfRate / int64(l.opt.Rate)
	for !l.stopped() {
		s.mu.Lock()
		r := s.history.Next(c.rng, l.now())
		s.mu.Unlock()
		s.ask(c, r)
		if c.rng.IntN(50) == 0 {
			c.close() // the next request picks a node again
		}
		l.pause(time.Duration(c.rng.Int64N(every)))
	}
}

// ask sends a request, and notes its outcome.
func (s *vectors) ask(c *client, r *vectorsets.Request) (respclient.Value, outcome) {
	c.isResult = r.IsResult
	v, o := c.do(r.Command...)
	c.isResult = nil
	c.l.count(r.Writes(), o)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch o {
	case done:
		if err := r.Done(v, c.l.now()); err != nil {
			c.l.problem("L11: %v", err)
		}
	case refused:
		r.Refused()
	}
	return v, o
}

// verify asks each set for all its elements, and checks all queries so far. REQUIRES: the clients have stopped.
func (s *vectors) verify(c *client) error {
	for _, r := range s.history.Last(c.l.now()) {
		if v, o := s.ask(c, r); o != done {
			return fmt.Errorf("%q: %s", r.Command, v.Str)
		}
	}
	s.check(c.l)
	return nil
}

// check compares the result of each vector query with an exhaustive search. REQUIRES: the clients have stopped.
func (s *vectors) check(l *Load) {
	if err := s.history.Check(0); err != nil {
		l.problem("L11: %v", err)
	}
}

func (s *vectors) answered() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.history.Answered
}
