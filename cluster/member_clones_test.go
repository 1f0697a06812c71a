package cluster

import (
	"bytes"
	"slices"
	"testing"
	"time"
)

const cloneProofTime = cloneProofMs * time.Millisecond

// addClone returns a stopped machine with a copy of the disk of d.
func (c *testCluster) addClone(d *testNode) *testNode {
	clone := c.addNode()
	clone.fs = d.fs.Clone()
	return clone
}

// A process that runs on a copy of a member's directory must be refused while that member runs, and must give up its
// files, so that it cannot take over later with an outdated log.
func TestCloneGivesUpItsIdentity(t *testing.T) {
	for _, isOfLeader := range []bool{false, true} {
		logs := map[string]*bytes.Buffer{}
		c := newTestCluster(t, 313, 3, withLogBuffers(logs))
		d := c.leader()
		if !isOfLeader {
			d = c.node(d.i%3 + 1)
		}
		clones := []*testNode{c.addClone(d), c.addClone(d)}
		for _, clone := range clones {
			c.start(clone, "")
			clone.allowStopForResync()
		}

		began := c.net.now
		c.until("the clones give up their files", cloneProofTime+2*time.Second, func() bool {
			if slices.ContainsFunc(clones, c.hasAcceptedLinkFrom) {
				t.Fatal("a clone has a link")
			}
			if c.net.now-began < cloneProofTime && clones[0].err != nil {
				t.Fatal("a clone gives up its files without a proof that the member runs")
			}
			return clones[0].err != nil && clones[1].err != nil
		})
		c.awaitLogText(logs[clones[0].addr.Host], time.Second, "another process runs as the same member")
		if !c.hasAcceptedLinkFrom(d) || !d.acknowledgesWrite() {
			t.Fatal("a clone has pushed the member out")
		}
	}
}

// The first process stops before the proof is complete, so the directory has only moved to another machine.
func TestMovedDirectoryKeepsItsIdentity(t *testing.T) {
	c := newTestCluster(t, 314, 3, nil)
	moved := c.addClone(c.node(3))
	c.start(moved, "")
	c.run(cloneProofTime / 2)
	c.kill(3)
	c.run(2 * cloneProofTime)
	if !moved.acknowledgesWrite() {
		t.Errorf("the moved directory does not serve:\n%s", c)
	}
}

// The outdated clone connects first, and only two of five voters have links. The second process is the real member.
func TestSecondProcessKeepsItsFilesWithoutALeader(t *testing.T) {
	c := newTestCluster(t, 315, 5, nil)
	member := c.node(5)
	clone := c.addClone(member)
	c.commit("precious")
	for i := 2; i <= 5; i++ {
		c.kill(i)
	}

	c.start(clone, "")
	c.until("the clone has a link", 5*time.Second, func() bool { return c.hasAcceptedLinkFrom(clone) })
	c.restart(member.i)
	c.run(2 * cloneProofTime)

	c.kill(clone.i)
	c.restart(2)
	c.writeTo(1, "later", member.i)
	if !slices.Contains(member.sm.entries, "precious") {
		t.Errorf("the member has %q, want the acknowledged write", member.sm.entries)
	}
}
