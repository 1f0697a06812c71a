package cluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/internal/metadata"
)

// writesAfter stops a node, and returns the writes in its log after an index, or all of them for the index 0.
func (d *testNode) writesAfter(index uint64) (writes []string) {
	d.c.t.Helper()
	d.c.kill(d.i)
	log, err := OpenStoppedLog(d.fs, "data")
	if err != nil {
		d.c.t.Fatal(err)
	}
	defer log.Close()
	if index > 0 && log.First > index+1 {
		d.c.t.Fatalf("the log of node %d begins at %d, so it lacks entries after %d", d.i, log.First, index)
	}

	err = log.Read(max(index+1, log.First), func(e *pb.Entry) error {
		data, err := WholeBatch(e)
		if len(data) > 0 {
			writes = append(writes, string(data))
		}
		return err
	})
	if err != nil {
		d.c.t.Fatal(err)
	}
	return writes
}

// expectLostWrites waits until a node gives up or declines to give up its log, and checks the writes that the node
// reports as missing in the recovered log.
func (d *testNode) expectLostWrites(want ...string) {
	d.c.t.Helper()
	d.allowStopForResync()
	d.c.until("the old member decides", 10*time.Second, d.hasYieldedOrDeclined)
	kept := d.n.epochs.declinedFork().Own
	if d.n.Quarantined != nil {
		kept = d.n.Quarantined.Kept
	}
	if got := d.writesAfter(kept); kept == 0 || !slices.Equal(got, want) {
		d.c.t.Errorf("node %d reports the loss of %q after entry %d, want %q", d.i, got, kept, want)
	}
}

func (c *testCluster) mustRecover(i int) {
	c.t.Helper()
	c.kill(i)
	c.node(i).recoverUnasked()
	c.restart(i)
}

// The survivor's last entries were never committed, and the other nodes have acknowledged writes at their indexes.
func TestLostWritesBeginBeforeTheEndOfASurvivorWithAReplacedTail(t *testing.T) {
	for _, terms := range []int{1, ancestryTermsMax + 1} {
		c := newTestCluster(t, 420, 3, withEpochs)
		c.commit("kept")
		survivor := c.leader()
		old := c.node(survivor.i%3 + 1)
		c.isolate(c.net.partition, survivor.i)
		for range 5 {
			survivor.propose("uncommitted")
			c.step()
		}
		c.run(50 * time.Millisecond)
		c.kill(survivor.i)
		var lost []string
		for term := range terms {
			lost = append(lost, fmt.Sprint("lost ", term))
			c.commit(lost[term])
			leader := c.leader().i
			c.kill(leader)
			c.restart(leader)
		}
		for i := range c.nodes {
			c.kill(i + 1)
		}

		c.isolate(c.net.heal, survivor.i)
		c.mustRecover(survivor.i)
		c.restart(old.i)
		old.expectLostWrites(lost...)
	}
}

func TestLostWritesIncludeThoseOfAMissedRecovery(t *testing.T) {
	c := newTestCluster(t, 421, 3, withEpochs)
	c.commit("kept")
	c.kill(3)
	c.commit("lost")
	c.kill(1)
	c.kill(2)
	c.mustRecover(3)
	c.node(2).fs = wipedDisk()
	c.join(2, 3)
	for range 5 {
		c.writeTo(1, "between the recoveries", 3)
	}
	c.until("the second node has the data", 10*time.Second, c.node(2).n.MayServe)

	c.kill(3)
	c.mustRecover(2)
	c.restart(1)
	c.node(1).expectLostWrites("lost")
}

func TestLostWritesOfAShardUseItsOwnLog(t *testing.T) {
	c := newShardedCluster(t, 422, 3, 3)
	c.writeTo(2, "kept", 4, 5, 6)
	c.kill(6)
	c.writeTo(2, "lost", 4, 5)
	c.kill(4)
	c.kill(5)
	if err := c.node(6).recoverAndRestart(); err != nil {
		t.Fatal(err)
	}
	c.restart(4)
	c.node(4).expectLostWrites("lost")
}

// Both sides of a conflict have writes of their own, whichever side the operator chooses.
func TestEachSideOfAConflictListsOnlyItsOwnWrites(t *testing.T) {
	c := newTestCluster(t, 423, 3, withEpochs)
	c.commit("at all nodes")
	c.recoverBehindPartition(3)
	c.writeTo(1, "old side", 1, 2)
	c.writeTo(1, "recovered side", 3)
	c.isolate(c.net.heal, 3)
	c.until("the conflict", 5*time.Second, func() bool { return len(c.node(3).n.Status().Rivals) == 2 })

	fork := c.node(1).n.Status().Fork
	c.node(2).expectLostWrites("old side")
	if got := c.node(3).writesAfter(fork.Other); !slices.Equal(got, []string{"recovered side"}) {
		t.Errorf("the recovered side lists %q", got)
	}

	c.mustRecover(1)
	c.restart(3)
	c.node(3).expectLostWrites("recovered side")
}

func TestAncestriesShowWhereTwoLogsDepart(t *testing.T) {
	for name, c := range map[string]struct {
		a, b ancestry
		want uint64
	}{
		"one term":                   {ancestry{{0, 2, 90}}, ancestry{{0, 2, 100}}, 90},
		"different last terms":       {ancestry{{0, 2, 90}, {0, 3, 99}}, ancestry{{0, 2, 95}}, 90},
		"a forgotten term":           {ancestry{{0, 2, 50}}, ancestry{{0, 8, 900}, {0, 9, 950}}, 0},
		"forgotten in a later epoch": {ancestry{{0, 2, 50}, {7, 5, 990}}, ancestry{{0, 2, 50}, {7, 8, 900}}, 0},
		"a later epoch is no proof":  {ancestry{{0, 2, 50}, {7, 5, 60}}, ancestry{{0, 2, 55}, {8, 9, 950}}, 50},
		"restored from an old copy":  {ancestry{{0, 2, 990}}, ancestry{{0, 8, 900}}, 0},
		"an epoch of older versions": {ancestry{{0, 2, 50}}, nil, 0},
	} {
		stored := ancestryOf(metadata.Epoch{Name: "1 2 3 - 4" + c.b.encode(2)})
		if got, reverse := c.a.lastCommon(stored), stored.lastCommon(c.a); got != c.want || reverse != c.want {
			t.Errorf("%s: got %d and %d, want %d", name, got, reverse, c.want)
		}
	}
}

// After the failover of a site, every shard has an epoch, and a node that joins announces all of them.
func TestEpochsOfManyShardsFitIntoAHandshake(t *testing.T) {
	const nowMs, index uint64 = 1 << 41, 1 << 36
	name := fmt.Sprintf(recoveryPointFormat, nowMs, nowMs, index, noBackupID, "0123456789abcdef")
	long := slices.Repeat(ancestry{{1 << 31, nowMs, index}}, 100)
	for groups := range 100 {
		epochs := map[uint32]metadata.Epoch{}
		for group := range groups {
			epochs[uint32(group)] = metadata.Epoch{Number: nowMs / 1000, Name: name + long.encode(groups)}
		}
		if text, err := json.Marshal(epochs); err != nil || len(text) > helloBytesMax*7/8 {
			t.Fatalf("the epochs of %d groups take %d bytes: %v", groups, len(text), err)
		}
	}
}
