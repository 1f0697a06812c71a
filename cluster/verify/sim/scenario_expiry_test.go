package sim

import (
	"strconv"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// playExpiryOutage stores a key, and lets the outage keep all nodes from serving until long after the key's deadline.
// The outage returns a connection to each node, and a function that ends the outage. The first read at each node is
// then judged by the check of the random runs.
func playExpiryOutage(t *testing.T, outage func(s scenario) (clients []*scriptedClient, end func())) {
	for _, nodes := range []int{1, 3} {
		w := newScenarioWorld(layout{mode: Always, nodes: nodes})
		for _, p := range w.procs {
			p.skew, p.drift = 0, 0
		}
		playIn(t, w, func(s scenario) {
			deadlineMs := s.earliest() + 500
			name := expiringName(deadlineMs)
			s.connect(s.leader(1)).expect(history.OK, "SET", name, name, "PXAT", strconv.FormatInt(deadlineMs, 10))

			clients, end := outage(s)
			x, read := newExpiringData(w), []string{"GET", name}
			for _, c := range clients {
				c.onReply = x.judge(c.p, read, deadlineMs)
				c.send(read)
			}
			end()
			s.until("each node replies", healLimit, func() bool { return x.judged == nodes })
		})
	}
}

func TestKeyThatExpiredDuringAPauseIsNotRead(t *testing.T) {
	playExpiryOutage(t, func(s scenario) (clients []*scriptedClient, end func()) {
		for _, p := range s.load.procs() {
			clients = append(clients, s.connect(p))
		}
		s.runFor(100 * time.Millisecond)
		for _, c := range clients {
			c.p.pause(0) // The pause lasts until the faults are released.
		}
		s.runFor(3 * time.Second)
		return clients, s.faults.release
	})
}

func TestKeyThatExpiredDuringARestartIsNotRead(t *testing.T) {
	playExpiryOutage(t, func(s scenario) (clients []*scriptedClient, end func()) {
		all := s.load.procs()
		for _, p := range all {
			p.crash(false)
		}
		s.runFor(3 * time.Second)
		for _, p := range all {
			p.start("")
		}
		for _, p := range all {
			clients = append(clients, s.connect(p))
		}
		return clients, func() {}
	})
}
