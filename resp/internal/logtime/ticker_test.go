package logtime

import (
	"testing"
	"time"
)

// proposer is a stub Node that stores the callback of the last proposal.
type proposer struct {
	Node
	done func(failed bool)
}

func (*proposer) Now() (time.Duration, int64)      { return 0, 0 }
func (*proposer) StateMs() int64                   { return 0 }
func (p *proposer) Propose(done func(failed bool)) { p.done = done }

func TestReadsResumeBeyond32BitsOfTicks(t *testing.T) {
	const start = 1<<32 - 2
	node := &proposer{}
	ticker := Ticker{Node: node, proposed: start, ended: start, wakings: start}

	for read := range 4 {
		var wait Wait
		resumed := 0
		ticker.Await(&wait, func() { resumed++ })
		if ticker.IsOver(wait) {
			t.Errorf("read %d does not wait for its tick", read)
		}

		node.done(false)
		if resumed != 1 || !ticker.IsOver(wait) {
			t.Errorf("read %d was resumed %d times; its wait is over: %v", read, resumed, ticker.IsOver(wait))
		}
	}
}
