package cluster

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"
)

// dryRunRecovery opens a stopped node for a recovery, and closes it unchanged.
func (d *testNode) dryRunRecovery(ask askFunc, opt RecoveryOptions) (SurvivorState, error) {
	cfg := d.stoppedConfig()
	cfg.Ask = ask
	cfg.Recovery = opt
	n, r, err := OpenSurvivor(cfg)
	if err != nil {
		return r, err
	}
	return r, n.Close()
}

func (c *testCluster) killEach(nodes ...int) {
	for _, i := range nodes {
		c.kill(i)
	}
	c.run(3 * time.Second)
}

func (c *testCluster) changePlacement(via, db int) {
	c.t.Helper()
	if _, err := c.wantMove(via, db, 2); err != nil {
		c.t.Fatal(err)
	}
	c.run(time.Second)
}

// wantOverridableRefusal checks that a recovery is refused with an error that contains fact and names --ignore-shards,
// and that a recovery with that option succeeds with a note that contains fact.
func (d *testNode) wantOverridableRefusal(ask askFunc, fact string) {
	t := d.c.t
	t.Helper()
	_, err := d.dryRunRecovery(ask, RecoveryOptions{Override: "the command"})
	for _, part := range []string{fact, "--ignore-shards", "risk, run: the command"} {
		if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), part) {
			t.Fatalf("got %v, want a refusal with %q", err, part)
		}
	}

	r, err := d.dryRunRecovery(ask, RecoveryOptions{IgnoreShards: true})
	if err != nil || !strings.Contains(strings.Join(r.Notes, "\n"), fact) {
		t.Errorf("the override returns %+v and %v, want a note with %q", r, err, fact)
	}
}

func TestRecoveryNamesTheMemberWithTheNewestPlacement(t *testing.T) {
	c := newShardedCluster(t, 1, 3, 3)
	c.killEach(3)
	c.changePlacement(1, 3)
	c.killEach(4)
	c.changePlacement(1, 4)
	c.killEach(1, 2, 5)
	c.restart(4)

	c.node(3).wantOverridableRefusal(c.askNow, "newer at n6:1")
}

func TestRecoveryNamesAMemberWithANewerMemberList(t *testing.T) {
	c := newShardedCluster(t, 2, 3, 3)
	c.killEach(3)
	c.join(c.addNode().i, 1)
	c.run(2 * time.Second)
	c.killEach(1, 2, 4, 5, 7)

	c.node(3).wantOverridableRefusal(c.askNow, "member list is newer at n6:1")
}

func TestRecoveryAcceptsALaterLogWithTheSameMetadata(t *testing.T) {
	c := newShardedCluster(t, 3, 3, 3)
	before := c.node(3).n.MetaIndex()
	c.killEach(3)
	c.killEach(1) // The next leader appends an empty entry.
	c.killEach(2, 4, 5)
	if c.node(6).n.MetaIndex() <= before {
		t.Fatal("the log of the metadata has not grown: nothing was tested")
	}

	r, err := c.node(3).dryRunRecovery(c.askNow, RecoveryOptions{})
	if err != nil || !r.Meta || r.Shard != 1 || r.Notes != nil {
		t.Errorf("got %+v and %v, want a recovery of both groups without notes", r, err)
	}
}

func TestRecoveryNeedsAReplyFromEveryOtherShard(t *testing.T) {
	c := newShardedCluster(t, 4, 3, 1, 1)
	c.killEach(1, 2, 3, 5)
	c.node(3).wantOverridableRefusal(c.askNow, "no member of shard 3 replies")
	c.node(3).wantOverridableRefusal(c.askWithoutReply, "shard 2 accepts connections at n4:1")
}

func TestRecoveryReportsASilentMember(t *testing.T) {
	c := newShardedCluster(t, 5, 3, 3)
	c.killEach(1, 2, 3, 4)
	r, err := c.node(3).dryRunRecovery(func(addr string, q Question, body []byte, done func([]byte, error)) {
		if addr == "n5:1" {
			done(nil, ErrSilent)
		} else {
			c.askNow(addr, q, body, done)
		}
	}, RecoveryOptions{})
	if err != nil || len(r.There) != 1 || len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "RISK: n5:1") {
		t.Errorf("got %+v and %v, want one reply and a note on n5", r, err)
	}
}

// Node 1 has the newer metadata, and node 2 the newer log of their shard. A recovery at node 1 must cover only the
// metadata, and must name node 2 for the recovery of the shard.
func TestRecoveryLeavesTheShardToAnOutdatedMemberWithANewerLog(t *testing.T) {
	c := newShardedCluster(t, 6, 5, 1)
	c.killEach(1, 3, 4, 5, 6)
	r, err := c.node(1).dryRunRecovery(func(addr string, q Question, body []byte, done func([]byte, error)) {
		if addr != "n2:1" {
			c.askNow(addr, q, body, done)
			return
		}
		info := c.node(2).n.Info()
		info.Groups[0].Last--
		info.Where.Members = info.Where.Members[:5]
		info.Groups[1].Last++
		done(json.Marshal(info))
	}, RecoveryOptions{IgnoreShards: true})

	namesNext := strings.Contains(strings.Join(r.Notes, "\n"), "its log is newer at n2:1")
	if err != nil || !r.Meta || r.Shard != 0 || !namesNext {
		t.Errorf("got %+v and %v, want a recovery of only the metadata that names n2", r, err)
	}
}
