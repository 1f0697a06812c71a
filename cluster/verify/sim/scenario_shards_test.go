package sim

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

var twoShards = layout{mode: Always, nodes: 3, shards: true}

// lead makes a node the leader of a group.
func (s scenario) lead(group uint32, p *proc) {
	from := s.leader(group)
	from.post(func() {
		from.node.Transfer(group, p.stats.NodeID, func(err error) { s.trace.add(p.i, "transfer", "%v", err) })
	})
	s.until("the leadership has moved", healLimit, func() bool { return s.leader(group) == p })
}

// Only the leader of the receiving shard records in the metadata that a database has arrived. If that leader cannot
// reach the leader of the metadata group, both still have a quorum, but no shard serves the database until one of them
// gives up its leadership.
func TestMoveEndsWhileTwoLeadersAreCutApart(t *testing.T) {
	tier.Medium(t)
	// The role is the one that the receiving shard's leader has in the metadata group.
	for _, role := range []string{"follower", "learner"} {
		t.Run(role, func(t *testing.T) {
			play(t, twoShards, func(s scenario) {
				candidates := s.nodesOf(0, role)
				metadata, receiver := s.leader(0), candidates[len(candidates)-1]
				s.lead(otherShard, receiver)
				s.connect(metadata).expect(history.OK, "SET", "kept", "value")
				metadata.post(func() {
					metadata.node.Places().WantMove(0, otherShard, func(_ cluster.Move, err error) {
						s.trace.add(metadata.i, "move", "%v", err)
					})
				})
				s.until("the database arrives", healLimit, func() bool { return receiver.core.State().IsHere(0) })
				s.faults.cutPaths(receiver, true, true, metadata)
				s.until("the move is recorded", healLimit, func() bool {
					return metadata.node.Places().ShardOf(0) == otherShard
				})
				s.connect(s.nodesOf(1, "follower")[0]).expect("value", "GET", "kept")
			})
		})
	}
}

// A client's requests are forwarded to the leader of another shard. When that node loses the leadership and its links
// become slow, the forwarding must switch to the new leader.
func TestForwardedSessionFollowsTheLeader(t *testing.T) {
	tier.Medium(t)
	play(t, twoShards, func(s scenario) {
		former, next, _ := s.voters(otherShard)
		c := s.connect(s.leader(1))
		c.expect(history.OK, "SELECT", "2")
		c.expect(history.OK, "WATCH", "key")
		s.lead(otherShard, next)
		s.runFor(time.Second)
		c.expect(history.Null, "GET", "key")
		c.expect(history.OK, "MULTI")
		c.expect("+QUEUED", "INCR", "key")
		c.expect("*1 1", "EXEC") // The WATCH has survived the change of leader.

		sent, answered := 1, 1
		c.onReply = func(v respclient.Value) {
			answered++
			if history.ReplyText(v) != strconv.Itoa(answered) {
				s.failf("INCR number %d replies %s", answered, history.ReplyText(v))
			}
		}
		var send func() // send does not wait for replies, so the session is never idle.
		send = func() {
			sent++
			c.send([]string{"INCR", "key"})
			s.after(5*time.Millisecond, send)
		}
		send()
		s.runFor(time.Second)
		normal := sent - answered
		s.lead(otherShard, former)
		s.faults.slowLinks(next, 200*time.Millisecond, 0)
		s.runFor(3 * time.Second)
		if sent-answered > 3*normal {
			s.failf("C28: %d requests wait for their replies, and %d is normal", sent-answered, normal)
		}
	})
}

// A node with a full disk falls behind and cannot serve. It must close the client sessions that nodes of other shards
// have forwarded to it, so that those sessions continue at another node.
func TestForwardedSessionLeavesAFullNode(t *testing.T) {
	tier.Medium(t)
	play(t, twoShards, func(s scenario) {
		full, next, _ := s.voters(otherShard)
		c := s.connect(s.leader(1))
		c.expect(history.OK, "SELECT", "2")
		c.expect(history.OK, "WATCH", "key") // WATCH pins the forwarded session to its current node.
		s.lead(otherShard, next)
		s.faults.fill(full, 0, 0)
		writer := s.connect(next)
		writer.expect(history.OK, "SELECT", "2")
		writer.fill()
		s.runFor(giveUpAfter)
		c.expect(probeValue, "GET", "key99")
	})
}

// A node that is cut off from its own shard has missed a change of a user's permissions. When the node forwards a
// transaction to the other shard, the current permissions must decide, and not the node's outdated copy.
func TestOutdatedNodeDeniesNoForwardedTransaction(t *testing.T) {
	tier.Medium(t)
	play(t, twoShards, func(s scenario) {
		leader, other, outdated := s.voters(otherShard)
		admin := s.connect(s.leader(1))
		admin.expect(history.OK, "ACL", "SETUSER", "app", "on", ">secret", "+@all", "~old")
		s.connect(outdated).expect(history.OK, "AUTH", "app", "secret")
		s.faults.cutPaths(outdated, true, true, leader, other)
		s.runFor(giveUpAfter)
		admin.expect(history.OK, "ACL", "SETUSER", "app", "resetkeys", "~new")
		c := s.connect(outdated)
		c.expect(history.OK, "AUTH", "app", "secret")
		for _, x := range [][2]string{{"new", "*1 1"}, {"old", "-EXECABORT"}, {"never", "-EXECABORT"}} {
			c.expect(history.OK, "MULTI")
			c.expect("+QUEUED", "INCR", x[0])
			if got := c.do("EXEC"); !strings.HasPrefix(got, x[1]) {
				s.failf("the transaction on the key %s replies %q, want %s", x[0], got, x[1])
			}
		}
	})
}

// The leader of a shard has good links to its followers, so it remains the leader. A node of another shard, whose link
// to that leader has become slow, must forward its clients' requests through a follower.
func TestForwardedSessionAvoidsACongestedLeader(t *testing.T) {
	tier.Medium(t)
	play(t, twoShards, func(s scenario) {
		_, from, _ := s.voters(1)
		c := s.connect(from)
		c.expect(history.OK, "SELECT", "2")
		c.expect(history.OK, "SET", "key", probeValue)
		s.runFor(time.Second)
		s.net.path(from, s.leader(otherShard)).slow = time.Second
		s.runFor(5 * time.Second)
		began := s.now
		for range 5 {
			c.expect(history.OK, "SET", "key", probeValue)
		}
		if mean := (s.now - began) / 5; mean > s.normalService().Mean {
			s.failf("C28: a write takes %v", mean)
		}
	})
}

// A node is cut off from the other shard, whose nodes therefore do not know that its requests fail. Their status shows
// only an earlier data loss, so the simulated operator must ask another node for advice.
func TestEarlierLossDoesNotHideTheAdviceOfOtherNodes(t *testing.T) {
	tier.Medium(t)
	play(t, layout{mode: EverySec, nodes: 3, shards: true}, func(s scenario) {
		leader, a, b := s.voters(1)
		for _, p := range []*proc{leader, a, b} {
			p.crash(true)
			p.start("join")
		}
		s.until("the loss is recorded", settleLimit, func() bool {
			return s.settled() && len(s.leader(otherShard).node.Status().Losses) > 0
		})
		leader, isolated, _ := s.voters(1)
		s.lead(0, leader)
		x, y, z := s.voters(otherShard)
		s.faults.cutPaths(isolated, true, false, x, y, z)
		s.runFor(3 * time.Second) // The nodes close their silent links.
		s.audit(z)
		if s.stats.Audits.Failing != 1 {
			s.failf("no request has failed: nothing was tested")
		}
	})
}

// Requests for another shard wait behind large writes on a low-bandwidth link, while that shard's status messages still
// arrive. The status must not claim that the shard is available, and its advice must point to the link.
func TestStatusReportsAShardBehindACongestedLink(t *testing.T) {
	w := newScenarioWorld(layout{mode: EverySec, nodes: 1, shards: true})
	w.cfg.sendBuffer = 16 << 10
	playIn(t, w, func(s scenario) {
		sender := s.leader(1)
		c := s.connect(sender)
		c.expect(history.OK, "SELECT", "2")
		s.faults.slowLinks(s.leader(otherShard), 0, 9<<10)
		for range 60 {
			c.send([]string{"SET", "key", strings.Repeat("x", 4<<10)})
			s.runFor(10 * time.Millisecond) // Each write becomes a message of its own, which pings can overtake.
		}
		s.audit(sender)
		if s.stats.Audits.Failing != 1 || s.stats.Audits.Steps != 1 {
			s.failf("the audit has the result %+v, want a failure that one step ends", s.stats.Audits)
		}
	})
}

// Slot ranges of database 0 keep moving between two shards. No command that reads the whole database, such as KEYS, may
// be wrong or refused, and a copy of each shard's data must be correct after each step of each move.
func TestWholeDatabaseIsReadAndCopiedWhilePartsMove(t *testing.T) {
	tier.Medium(t)
	play(t, layout{mode: Always, nodes: 1, shards: true}, func(s scenario) {
		x := newCensus(s.world)
		x.isAlone = true
		s.actors = append(s.actors, x)
		x.start()
		s.until("the keys exist", healLimit, func() bool { return x.counted > 0 })

		via := s.leader(0)
		places := via.node.Places()
		via.post(func() { s.change(via, true, 0) })
		s.until("the database is partitioned", healLimit, func() bool {
			_, isDone := places.Partitioning()
			return isDone
		})

		const moves = 4 * tagsMax
		for i := range moves {
			part := engine.PartOf(engine.SlotOf([]byte(strconv.Itoa(i % tagsMax))))
			from := places.ShardOf(part)
			s.until("the part's last move has ended", healLimit, func() bool {
				return !slices.ContainsFunc(places.Moves(), func(m cluster.Move) bool { return m.DB == part })
			})
			via.post(func() { s.change(via, true, part) })
			s.until("the part has moved", healLimit, func() bool { return places.ShardOf(part) != from })
		}

		x.end()
		if x.refused > 0 || x.counted < moves {
			s.failf("C19: %d reads were answered and %d refused during %d moves", x.counted, x.refused, moves)
		}
	})
}

func TestShardServesWhenItsDisksReturn(t *testing.T) {
	tier.Medium(t)
	for name, meanwhile := range map[string]absence{"start-empty": startEmpty, "remove-nodes": removeNodes} {
		t.Run(name, func(t *testing.T) {
			if name != "start-empty" {
				tier.Medium(t)
			}
			play(t, twoShards, func(s scenario) {
				if !s.checkReturningShard(meanwhile, 12*time.Second) {
					s.failf("the metadata group needs the second shard: nothing was tested")
				}
			})
		})
	}
}

// A SCAN cursor is a position in hash order, so a new shard must adopt the hash seed of the first shard before any key
// arrives. The seed comes with the users and settings, which race with a pending move here.
func TestScanContinuesAfterAMoveToAStartingShard(t *testing.T) {
	tier.Medium(t)
	w := newScenarioWorld(layout{mode: Always, nodes: 1, shards: true, seedOffset: 9})
	w.awaitsShard = true
	r := w.perform(func() {
		w.form()
		s, first, added := scenario{w}, w.procs[0], w.procs[len(w.procs)-1]
		c := s.connect(first)
		c.fill()
		before := c.do("SCAN", "0")

		added.start("join")
		s.until("the second shard exists", formLimit, func() bool {
			return first.node != nil && first.node.HasShards()
		})
		s.until("the move is pending", healLimit, func() bool {
			if first.node != nil {
				first.post(func() { first.node.Places().WantMove(0, otherShard, func(cluster.Move, error) {}) })
			}
			return first.node != nil && len(first.node.Places().Moves()) > 0
		})
		s.until("the second shard has a leader", formLimit, func() bool { return s.leader(otherShard) != nil })
		s.net.snap(first, added, s.rng("snap", 0))

		beganEarly := false
		s.until("the second shard serves the database", healLimit, func() bool {
			e := added.core.State()
			beganEarly = beganEarly || e.Followed().Move != 0 && e.SharedVersion(false) == 0
			return e.IsHere(0) && added.core.Server().Ready() == nil
		})
		s.connect(added).expect(before, "SCAN", "0")
		if beganEarly {
			s.failf("the move began before the second shard had the hash seed")
		}
	})
	if r.Err != nil {
		t.Fatalf("the end of the trace:\n%s\nscenario failed: %v", strings.Join(r.Tail, "\n"), r.Err)
	}
}
