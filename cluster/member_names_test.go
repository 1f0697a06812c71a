package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/internal/metadata"
)

func memberNames(d *testNode) (names []string) {
	for _, m := range d.n.Status().Members {
		names = append(names, m.Name)
	}
	slices.Sort(names)
	return names
}

func TestNameIdentifiesAMember(t *testing.T) {
	names := map[string]string{"n1": "a", "n2": "b", "n3": "c", "n4": "c"}
	c := newTestCluster(t, 1, 3, func(cfg *Config) { cfg.Level, cfg.Name = namesLevel, names[cfg.Announce.Host] })
	expect := func(what string, want ...string) {
		t.Helper()
		c.run(2 * time.Second)
		if got := memberNames(c.node(1)); !slices.Equal(got, want) {
			t.Fatalf("%s: the members are %q, want %q", what, got, want)
		}
	}
	expect("at first", "a", "b", "c")

	c.kill(3)
	c.join(c.addNode().i, 1)
	expect("the same name at another address", "a", "b", "c")
	c.until("the replacement votes", 5*time.Second, c.settled)

	c.kill(2)
	names["n2"] = "a"
	c.restart(2)
	expect("a member is configured with the name of another", "a", "b", "c")

	c.kill(2)
	names["n2"] = "d"
	c.node(2).fs = wipedDisk()
	c.join(2, 1)
	expect("another name at a reused address", "a", "b", "c", "d")
}

// newNamedCluster returns a cluster of the members a, b and c. A fourth node takes over the name c.
func newNamedCluster(t *testing.T) *testCluster {
	names := map[string]string{"n1": "a", "n2": "b", "n3": "c", "n4": "c"}
	c := newTestCluster(t, 1, 3, func(cfg *Config) {
		cfg.Level, cfg.Name = metadata.FormerNamesLevel, names[cfg.Announce.Host]
	})
	c.run(2 * time.Second)
	return c
}

func TestCommandsAcceptNames(t *testing.T) {
	c := newNamedCluster(t)
	expect := func(want error, command func(*Node, string, func(error)), name string) {
		t.Helper()
		var err error
		c.callAndWait(1, func(n *Node, done func()) { command(n, name, func(e error) { err = e; done() }) })
		if !errors.Is(err, want) {
			t.Fatalf("name %s: got %v, want %v", name, err, want)
		}
	}
	transfer := func(n *Node, name string, done func(error)) { n.Transfer(n.DataGroup(), name, done) }

	expect(ErrUnknownNode, transfer, "d")
	expect(ErrUnknownNode, (*Node).RemoveMember, "d")
	expect(nil, transfer, "b")
	expect(nil, (*Node).Demote, "c")
	expect(errTargetHasNoVote, transfer, "c")
	expect(nil, (*Node).Promote, "c")
	expect(nil, (*Node).RemoveMember, "c")
	expect(nil, (*Node).RemoveMember, "c")

	c.kill(3)
	c.join(c.addNode().i, 1)
	c.run(3 * time.Second)
	expect(metadata.ErrAmbiguousName, (*Node).RemoveMember, "c")
	expect(metadata.ErrAmbiguousName, (*Node).Demote, "c")
	expect(nil, (*Node).Promote, "c")
	if got := memberNames(c.node(1)); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("the members are %q", got)
	}
}

// The reply OK would tell the operator that the successor may be stopped.
func TestLaggingNodeDoesNotConfirmTheRemovalOfAReusedName(t *testing.T) {
	c := newNamedCluster(t)
	formerID := c.node(3).n.NodeID
	c.kill(3)
	c.join(c.addNode().i, 1)
	c.until("the replacement votes", 5*time.Second, c.settled)

	var err error
	c.callAndWait(1, func(n *Node, done func()) {
		n.roster.remove(formerID, "c", func(e error) { err = e; done() }) // A lagging node resolves c like this.
	})
	if !errors.Is(err, metadata.ErrAmbiguousName) {
		t.Errorf("got %v, want the refusal of the name", err)
	}
}

// A node that cannot reach the metadata's leader does not know whether a name has a successor.
func TestOutdatedNodeConfirmsARepeatedRemovalOnlyByID(t *testing.T) {
	c := newNamedCluster(t)
	formerID := c.node(3).n.NodeID
	c.mustRemoveMembers(1, "c")
	c.run(time.Second)
	c.join(c.addNode().i, 1)
	c.run(3 * time.Second)

	if err := c.removeMember(3, "c"); err == nil {
		t.Error("the removed node confirms the removal of c, although its successor is a member")
	}
	if err := c.removeMember(3, formerID); err != nil {
		t.Errorf("the removed node does not confirm the removal of its ID: %v", err)
	}
}

// Node names enter the metadata only when all nodes are upgraded, because older versions would apply an entry with a
// name differently.
func TestNamesWaitForTheLastUpgrade(t *testing.T) {
	level := namesLevel - 1
	c := newTestCluster(t, 1, 3, func(cfg *Config) {
		cfg.Level = level
		if level == namesLevel {
			cfg.Name = cfg.Announce.Host
		}
	})
	level = namesLevel
	for i := 1; i <= 3; i++ {
		if got := memberNames(c.node(1)); !slices.Equal(got, []string{"", "", ""}) {
			t.Fatalf("before the upgrade of node %d, the members are %q", i, got)
		}
		c.kill(i)
		c.node(i).fs = wipedDisk()
		c.join(i, i%3+1)
		c.run(3 * time.Second)
	}
	if got := memberNames(c.node(1)); !slices.Equal(got, []string{"n1", "n2", "n3"}) {
		t.Errorf("after the upgrade, the members are %q", got)
	}
}

func TestNodeWithoutANameWaitsForDNS(t *testing.T) {
	for _, x := range []struct {
		dnsDelay time.Duration
		members  int
	}{{30 * time.Second, 3}, {time.Hour, 4}} {
		c := newTestCluster(t, 1, 3, nil)
		c.kill(3)
		d := c.addNode()
		resolvesAt := c.net.now + x.dnsDelay
		d.addr.Host = "10.0.0.9"
		c.editConfig = func(cfg *Config) {
			cfg.Ask = func(addr string, q Question, body []byte, done func([]byte, error)) {
				reply := func(b []byte, err error) { d.posted = append(d.posted, func() { done(b, err) }) }
				switch {
				case addr == "n1:1":
					c.node(1).n.Answer(q, body, reply)
				case c.net.now >= resolvesAt:
					d.n.Answer(q, body, reply)
				default:
					reply(nil, errors.New("no such host"))
				}
			}
		}
		c.start(d, "n1:1 n3:1")
		c.until("the node is admitted", ownAddressWait+5*time.Second, func() bool { return !d.n.Joining() })
		if got := len(memberNames(c.node(1))); got != x.members {
			t.Errorf("DNS is %v late: %d members, want %d", x.dnsDelay, got, x.members)
		}
	}
}
