package load

import (
	"fmt"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history/documents"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

const (
	searchers       = 4
	perSearchOfRate = 8 // about one call in this many concerns documents
)

// searched holds the history of document writes and search queries, for check L10.
type searched struct {
	mu      sync.Mutex
	history documents.History
}

// search writes documents, creates and drops indexes, and queries them.
func (l *Load) search(id int) {
	c := l.newClient(id)
	s := &l.searched
	defer c.close()
	every := 2 * int64(time.Second) * searchers * perSearchOfRate / int64(l.opt.Rate)
	for !l.stopped() {
		s.mu.Lock()
		r := s.history.Next(c.rng, l.now())
		s.mu.Unlock()
		l.ask(c, r)
		if c.rng.IntN(50) == 0 {
			c.close() // the next request picks a node again
		}
		l.pause(time.Duration(c.rng.Int64N(every)))
	}
}

// ask sends a request, and notes its outcome.
func (l *Load) ask(c *client, r *documents.Request) (v respclient.Value, o outcome) {
	c.isResult = r.IsResult
	switch {
	case len(r.Commands) == 1:
		v, o = c.do(r.Commands[0]...)
	case c.queue(r.Commands):
		v, o = c.do("EXEC")
	default:
		o = refused
	}
	c.isResult = nil
	l.count(r.Writes(), o)
	l.searched.mu.Lock()
	defer l.searched.mu.Unlock()
	switch o {
	case done:
		if err := r.Done(v, l.now()); err != nil {
			l.problem("L10: %v", err)
		}
	case refused:
		r.Refused()
	}
	return v, o
}

// verifyIndexes asks each index for all documents, and checks all queries so far. REQUIRES: the clients have stopped.
func (l *Load) verifyIndexes(c *client) error {
	for _, r := range l.searched.history.Last(l.now()) {
		if v, o := l.ask(c, r); o != done {
			return fmt.Errorf("%q: %s", r.Commands[0], v.Str)
		}
	}
	l.checkQueries()
	return nil
}

// checkQueries verifies that each search result matches the documents at some moment during the query. REQUIRES: the
// clients have stopped.
func (l *Load) checkQueries() {
	if err := l.searched.history.Check(0); err != nil {
		l.problem("L10: %v", err)
	}
}
