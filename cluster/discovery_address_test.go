package cluster

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// newClusterWithStoppedMember returns three nodes at the hosts that hostFormat gives, and a join list of all of them.
// Node 3 is stopped.
func newClusterWithStoppedMember(t *testing.T, hostFormat string) (c *testCluster, join string) {
	c = newTestCluster(t, 1, 1, nil)
	c.kill(1)
	c.node(1).fs = wipedDisk()
	c.addNode()
	c.addNode()
	for _, d := range c.nodes {
		d.addr.Host = fmt.Sprintf(hostFormat, d.i)
		join += " " + d.addr.Client()
	}

	c.start(c.node(1), "")
	c.run(100 * time.Millisecond)
	c.join(2, 1)
	c.join(3, 1)
	c.until("all are members with their votes", 20*time.Second, c.settled)
	c.run(time.Second)
	c.kill(3)
	return c, join
}

// startAsking starts a node whose discovery reaches the node that resolve returns for an address, or none for nil.
func (c *testCluster) startAsking(d *testNode, join string, resolve func(addr string) *testNode) {
	c.editConfig = func(cfg *Config) {
		cfg.Ask = func(addr string, q Question, body []byte, done func([]byte, error)) {
			reply := func(b []byte, err error) { d.posted = append(d.posted, func() { done(b, err) }) }
			if other := resolve(addr); other != nil {
				other.n.Answer(q, body, reply)
			} else {
				reply(nil, errors.New("no route to host"))
			}
		}
	}
	c.start(d, join)
}

// nodeAtClientAddr returns the running node at a client address, or nil.
func (c *testCluster) nodeAtClientAddr(addr string) *testNode {
	for _, d := range c.nodes {
		if d.live() && d.addr.Client() == addr {
			return d
		}
	}
	return nil
}

func TestMovedMemberAnnouncesItsNewAddress(t *testing.T) {
	for name, test := range map[string]struct {
		hostFormat string
		isTaken    bool // another node answers at the former address
		limit      time.Duration
	}{
		"taken IP address":  {"10.0.0.%d", true, 3 * time.Second},
		"silent IP address": {"10.0.0.%d", false, ownAddressWait + 5*time.Second},
		"taken host name":   {"n%d", true, ownAddressWait + 5*time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			c, join := newClusterWithStoppedMember(t, test.hostFormat)
			moved := c.node(3)
			former := moved.addr
			moved.addr.Host = "10.0.0.9"
			c.startAsking(moved, join, func(addr string) *testNode {
				if addr == former.Client() && test.isTaken {
					return c.node(2)
				}
				return c.nodeAtClientAddr(addr)
			})

			c.until("the metadata has the new address", test.limit, func() bool {
				return c.node(1).n.meta.ByNumber(3).Addr == moved.addr
			})
			c.writeTo(1, "moved", 1, 2, 3)
		})
	}
}

// Node 3 detects another address than the one at which its peers reach it, and has not moved.
func TestMemberThatHasNotMovedKeepsItsAddress(t *testing.T) {
	for name, test := range map[string]struct {
		wrongFor  time.Duration // for this long, the node's own name leads its probes to wrongNode
		wrongNode int           // 0: no node answers
	}{
		"stale DNS": {30 * time.Second, 2},
		"NAT":       {time.Hour, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c, join := newClusterWithStoppedMember(t, "n%d")
			d := c.node(3)
			stored := d.addr
			rightAt := c.net.now + test.wrongFor
			d.addr.Host = "10.0.0.9"
			c.startAsking(d, join, func(addr string) *testNode {
				switch {
				case addr != stored.Client() || c.net.now >= rightAt:
					return c.nodeAtClientAddr(addr)
				case test.wrongNode != 0:
					return c.node(test.wrongNode)
				}
				return nil
			})
			c.net.hosts[stored.Bus()] = &testHost{stored.Bus(), c.net.hosts[d.addr.Bus()].accept}
			d.addr = stored

			for end := c.net.now + ownAddressWait + 5*time.Second; c.net.now < end; c.run(100 * time.Millisecond) {
				if got := d.n.cfg.Announce; got != stored {
					t.Fatalf("the node announces %s, want %s", got.Client(), stored.Client())
				}
			}
			c.writeTo(1, "stayed", 1, 2, 3)
		})
	}
}
