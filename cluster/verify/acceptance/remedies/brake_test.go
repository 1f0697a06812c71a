package remedies

import (
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "cannot-catch-up", name: "slow link", actions: []health.Action{health.CheckNetwork},
	beside: []string{"behind"},
	run: func(t *testing.T, s *scene) {
		c := s.startProxied(3, "--appendonly", "no", "--maxmemory", "32mb")
		c.slowLinksTo(2)
		s.overwriteBallast(1, 100*time.Millisecond)
		s.Perform(s.step(health.CheckNetwork, "bandwidth"), c.Heal)
		s.expectEnd()
		s.expectData(c.Nodes[2])
	},
}, remedyCase{
	kind: "writes-slowed", name: "slow replica", actions: []health.Action{health.Wait},
	run: func(t *testing.T, s *scene) {
		endCopy := s.slowWritesForACopy()
		s.Perform(s.step(health.Wait, ""), endCopy)
		s.expectEnd()
	},
}, remedyCase{
	kind: "writes-slowed", name: "higher limit", actions: []health.Action{health.RaiseMaxmemory},
	run: func(t *testing.T, s *scene) {
		s.slowWritesForACopy()
		s.follow(health.RaiseMaxmemory, "")
		s.expectEnd()
	},
}, remedyCase{
	kind: "check-overdue", name: "checks disabled at most voters",
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1, "--state-check-period", "1", "--leader-priority", "1")
		second := c.Add("--state-check-period", "0")
		c.Add("--state-check-period", "0")
		c.WaitVoters(3)
		s.Asked = s.magnifyCheckDelay(s.Asked)
		s.write(s.Asked)
		s.seen()

		s.stopForRepair(second)
		second.Args = append(second.Args, "--state-check-period", "1")
		second.Start()
		s.write(s.Asked)
		s.expectEnd()
	},
})

// overwriteBallast overwrites the given number of large keys in turn at the asked node, until the test ends.
func (s *scene) overwriteBallast(keys int, interval time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	addr := s.Asked.Addr()
	writer.Go(func() {
		pace := time.Tick(interval)
		for i := 0; ctx.Err() == nil; i++ {
			<-pace
			if _, err := harness.Ask(addr, "SET", fmt.Sprint("ballast", i%keys), incompressible); err != nil {
				s.t.Log("a write of the load has failed:", err) // An election is possible on a busy machine.
			}
		}
	})
	s.t.Cleanup(func() {
		cancel()
		writer.Wait()
	})
}

// slowWritesForACopy starts a node with little free memory, a write load, and a Redis replica that receives its copy of
// the data slowly. The result lets the copy end.
func (s *scene) slowWritesForACopy() (endCopy func()) {
	s.t.Helper()
	const keys = 160
	s.startCluster(1, "--appendonly", "no", "--maxmemory", "56mb")
	for i := range keys {
		do(s.t, s.Asked, "SET", fmt.Sprint("ballast", i), incompressible)
	}

	replica, err := net.Dial("tcp", s.Asked.Addr())
	if err == nil {
		_, err = io.WriteString(replica, "SYNC\r\n")
	}
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, endCopy := context.WithCancel(s.t.Context())
	go func() {
		defer replica.Close()
		for pace := time.Tick(50 * time.Millisecond); ; {
			select {
			case <-pace:
			case <-ctx.Done():
			}
			if _, err := io.CopyN(io.Discard, replica, 128<<10); err != nil {
				return // The node has ended.
			}
		}
	}()
	s.overwriteBallast(keys, 10*time.Millisecond)
	return endCopy
}

// checkDelay matches a delay of at least three seconds in the reply to RAFT STATUS.
var checkDelay = regexp.MustCompile(`(raft_state_unfinished_seconds\r\n)\$\d+\r\n([3-9]|\d\d+)\r\n`)

// magnifyCheckDelay returns a relay to a node, through which three seconds without a completed check count as a day.
func (s *scene) magnifyCheckDelay(n *harness.Node) *harness.Node {
	s.t.Helper()
	relay := harness.NewNode(s.t, "relay")
	l, err := net.Listen("tcp", relay.Addr())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { l.Close() })

	// An error ends only one connection, which the status then reports.
	serve := func(client net.Conn) {
		defer client.Close()
		node, err := net.Dial("tcp", n.Addr())
		if err != nil {
			return
		}
		go func() {
			defer node.Close()
			_, _ = io.Copy(node, client)
		}()
		for b := make([]byte, 1<<20); err == nil; {
			var size int
			if size, err = node.Read(b); err == nil {
				_, err = client.Write(checkDelay.ReplaceAll(b[:size], []byte("${1}$$5\r\n86400\r\n")))
			}
		}
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go serve(client)
		}
	}()
	return relay
}
