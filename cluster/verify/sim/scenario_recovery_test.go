package sim

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/health"
)

// shardLoss describes a disaster in which the metadata group and one shard both lose quorum. The shard's surviving node
// was cut off before, so it does not know that data has moved to the other shard.
type shardLoss struct {
	name       string
	mode       Mode
	shard      uint32 // the survivor's shard
	partitions bool   // database 0 is partitioned and two slot ranges move, instead of the whole database
	losesZones bool   // the other shard also loses all nodes but one
	stopsOther bool   // the other shard's remaining nodes are stopped until a refused recovery asks for them
}

func TestMetadataIsLostWithAShard(t *testing.T) {
	tier.Medium(t)
	losses := []shardLoss{
		{name: "ranges", mode: Always, shard: 1, partitions: true},
		{name: "stopped", mode: Always, shard: 1, stopsOther: true},
		{name: "memory", mode: Memory, shard: 1, partitions: true},
		{name: "zones", mode: Always, shard: 1, partitions: true, losesZones: true, stopsOther: true},
		{name: "second", mode: Always, shard: otherShard, partitions: true, stopsOther: true},
		{name: "second-in-memory", mode: Memory, shard: otherShard, losesZones: true},
	}
	for _, loss := range losses[:tier.Size(1, len(losses), len(losses))] {
		t.Run(loss.name, func(t *testing.T) {
			for offset := range tier.Size(1, 2, 50) {
				w := newScenarioWorld(layout{mode: loss.mode, nodes: 3, shards: true, seedOffset: offset})
				w.disaster = true
				for _, p := range w.procs {
					p.configure = p.enableRequests
				}
				playIn(t, w, loss.play)
			}
		})
	}
}

// enableRequests lets the node ask the other members, as a recovery in memory must.
func (p *proc) enableRequests(cfg *cluster.Config) {
	cfg.Ask = func(addr string, q cluster.Question, body []byte, done func([]byte, error)) {
		p.w.net.ask(p, addr, q, body, done)
	}
}

// play runs the disaster and the recovery. It checks that every slot range gets an owning shard, and that all writes
// after the recovery survive. The simulator checks throughout that no range has two owners.
func (l shardLoss) play(s scenario) {
	if l.shard == otherShard {
		s.moveAway(s.leader(0), 0)
	}
	s.connect(s.leader(l.shard)).appendToRanges("a", 1)
	s.runFor(time.Second)

	survivor := pick(s.rng("survivor", 0), s.nodesOf(l.shard, "follower")...)
	l.missMoves(s, survivor)
	lost, rest := l.strike(s, survivor)

	wasOutdated := s.followRefusals(survivor, rest)
	for _, p := range rest {
		if p.node == nil {
			p.start("join")
		}
	}
	s.followRefusals(rest[0], nil)
	s.until("each range has an owner", settleLimit, func() bool {
		return s.led() && partsOf(survivor.core.State())|partsOf(rest[0].core.State()) == allParts
	})
	s.connect(survivor).appendToRanges("b", 2)
	s.connect(rest[0]).appendToRanges("c", 3)

	for _, p := range lost {
		p.restartAfter(0)
	}
	s.until("the replacements have joined", settleLimit, s.settled)
	s.endMoves()
	for _, p := range s.load.procs() {
		c := s.connect(p)
		for key := range tagsMax {
			c.expect("abc", "GET", strconv.Itoa(key))
		}
	}
	if !wasOutdated {
		s.failf("no refusal has named newer metadata: nothing was tested")
	}
}

// appendToRanges appends text to keys in several slot ranges, and requires each value to have the given length then.
func (c *scriptedClient) appendToRanges(text string, length int) {
	for key := range tagsMax {
		c.expect(strconv.Itoa(length), "APPEND", strconv.Itoa(key), text)
	}
}

// moveAway moves database 0, or one of its ranges, to the shard that does not have it.
func (s scenario) moveAway(via *proc, number int) {
	from := via.node.Places().ShardOf(number)
	via.post(func() { s.change(via, false, number) })
	s.until("the data has moved", healLimit, func() bool { return via.node.Places().ShardOf(number) != from })
}

func (l shardLoss) missMoves(s scenario, survivor *proc) {
	s.cutOff(survivor)

	// An open link would deliver the entries of the moves when the network heals.
	isLinked := func(p *proc) bool {
		return slices.ContainsFunc(p.node.Status().Members, func(m nodestatus.Member) bool {
			return m.Number == survivor.node.Number && m.Active
		})
	}
	s.until("the links to the survivor have closed", settleLimit, func() bool {
		return !slices.ContainsFunc(s.faults.others(survivor), isLinked)
	})

	via := s.leader(l.shard)
	if l.partitions {
		via.post(func() { s.change(via, true, 0) })
		s.until("the database is partitioned", healLimit, func() bool {
			_, isDone := via.node.Places().Partitioning()
			return isDone
		})
		s.moveAway(via, engine.PartOf(engine.SlotOf([]byte("0"))))
		s.moveAway(via, engine.PartOf(engine.SlotOf([]byte("1"))))
	} else {
		s.moveAway(via, 0)
	}

	s.runFor(time.Second)
}

// strike destroys nodes until the survivor's shard and the metadata lack a quorum. It returns the destroyed nodes, and
// the remaining nodes of the other shard.
func (l shardLoss) strike(s scenario, survivor *proc) (lost, rest []*proc) {
	lost = slices.DeleteFunc(s.faults.others(survivor), func(p *proc) bool { return !p.has(l.shard) })
	for _, p := range s.faults.others(append(slices.Clone(lost), survivor)...) {
		isNeeded := s.outlives(lost) || l.losesZones && len(lost) < 4
		if isNeeded && slices.Contains(s.votersOf(0), p.node.Number) {
			lost = append(lost, p)
		} else {
			rest = append(rest, p)
		}
	}

	for _, p := range lost {
		p.replaceDisk()
	}
	if l.stopsOther {
		for _, p := range rest {
			p.crash(false)
		}
	}

	// Wait until the leader of the metadata group has stepped down. Otherwise it would tell the survivor about the
	// moves when the network heals.
	s.runFor(giveUpAfter)
	s.faults.release()
	return lost, rest
}

// oldCopyLoss is a disaster in which shard 1 loses all nodes but one, and a remaining voter of the metadata group
// starts from an old copy of its directory. Most voters of the metadata then run, but the old copy withholds its vote.
type oldCopyLoss struct {
	survivor *proc // the remaining node of shard 1
	other    *proc // a voter of the metadata in the other shard
}

// strikeWithOldCopy causes an oldCopyLoss, in which choose selects the node with the old copy. That node is stopped
// afterwards. Database 0 has moved to the other shard since the copy was taken, and its keys have the value "a".
func (s scenario) strikeWithOldCopy(choose func(oldCopyLoss) *proc) (l oldCopyLoss) {
	s.until("the metadata has five voters", settleLimit, func() bool { return len(s.votersOf(0)) == 5 })
	l.survivor = s.nodesOf(1, "follower")[0]
	for _, p := range s.load.procs() {
		if !p.has(1) && slices.Contains(s.votersOf(0), p.node.Number) {
			l.other = p
		}
	}

	old := choose(l)
	disk := old.copyDisk()
	s.moveAway(s.leader(0), 0)
	s.connect(l.other).appendToRanges("a", 1)
	s.runFor(giveUpAfter) // The peers learn how far the log of each node has grown.

	old.crash(false)
	old.putBack(disk)
	for _, p := range s.faults.others(l.survivor) {
		if p.has(1) {
			p.replaceDisk()
		}
	}
	s.runFor(giveUpAfter)
	return l
}

func playOldCopyLoss(t *testing.T, script func(s scenario)) {
	t.Helper()
	w := newScenarioWorld(layout{mode: Always, nodes: 3, shards: true})
	w.disaster = true
	playIn(t, w, script)
}

func TestSurvivorWithAnOldCopyVotesForTheMetadata(t *testing.T) {
	tier.Medium(t)
	playOldCopyLoss(t, func(s scenario) {
		l := s.strikeWithOldCopy(func(l oldCopyLoss) *proc { return l.survivor })
		if err := l.survivor.tryRecovery(cluster.OpenSurvivor); err != nil {
			s.failf("the recovery of the shard has failed: %v", err)
		}
		l.survivor.start("join")
		s.until("the survivor detects its old copy", healLimit, func() bool { return len(l.survivor.node.Lost) > 0 })
		s.until("the metadata has a leader", healLimit, s.led)
		s.connect(l.survivor).appendToRanges("b", 2)
	})
}

// The absent learner may have acted on an entry that the other nodes lack, so the metadata needs a recovery of its own.
func TestSurvivorWithAnOldCopyAwaitsALearnerOfAnotherShard(t *testing.T) {
	tier.Medium(t)
	playOldCopyLoss(t, func(s scenario) {
		var voters []uint64
		l := s.strikeWithOldCopy(func(l oldCopyLoss) *proc {
			voters = s.votersOf(0)
			return l.survivor
		})
		isLearner := func(p *proc) bool { return p.node != nil && !slices.Contains(voters, p.node.Number) }
		s.procs[slices.IndexFunc(s.procs, isLearner)].crash(false)
		if err := l.survivor.tryRecovery(cluster.OpenSurvivor); err != nil {
			s.failf("the recovery of the shard has failed: %v", err)
		}
		l.survivor.start("join")
		s.runFor(healLimit)
		if s.leader(0) != nil {
			s.failf("the metadata has a leader without the learner")
		}
		s.followRefusals(l.survivor, nil)
		s.until("the metadata has a leader", healLimit, s.led)
		s.connect(l.survivor).appendToRanges("b", 2)
	})
}

func TestWithheldVoteCountsAsMissingInARecoveryOfTheMetadata(t *testing.T) {
	tier.Medium(t)
	playOldCopyLoss(t, func(s scenario) {
		l := s.strikeWithOldCopy(func(l oldCopyLoss) *proc { return l.other })
		l.other.start("join")
		s.until("the node knows that its copy is old", healLimit, func() bool { return len(l.other.node.Lost) > 0 })
		s.followRefusals(l.survivor, nil)
		s.until("the metadata has a leader", healLimit, s.led)
		s.connect(l.survivor).appendToRanges("b", 2)
	})
}

var (
	namesNewerMember = regexp.MustCompile(`newer at ([^ ]+)\. `)
	namesSilentShard = regexp.MustCompile(`no member of shard \d+ replies`)
)

// followRefusals acts as an operator who recovers the node p, does what each refusal says, and never overrides one.
// It reports whether a refusal has named a member with newer metadata.
func (s scenario) followRefusals(p *proc, stopped []*proc) (wasOutdated bool) {
	const attemptsMax = 4 // two refusals, the recovery of the node with newer metadata, and that of p
	next := p
	for range attemptsMax {
		s.runFor(giveUpAfter) // The nodes notice the loss or the election of their leaders.
		advised := s.advisedSurvivor(next)
		err := s.attemptRecovery(next)
		isDone := err == nil || errors.Is(err, cluster.ErrNothingToRecover)
		newer := namesNewerMember.FindStringSubmatch(fmt.Sprint(err))

		switch {
		case isDone && next == p:
			s.runFor(giveUpAfter)
			return wasOutdated
		case isDone:
			next = p
		case newer != nil:
			wasOutdated = true
			next = s.procs[slices.IndexFunc(s.procs, func(o *proc) bool { return o.addr.Client() == newer[1] })]
			if advised != next.node.NodeID {
				s.failf("the refusal names node %d, but the status advises the node with the ID %q", next.i, advised)
			}
		case namesSilentShard.MatchString(err.Error()):
			for _, o := range stopped {
				o.start("join")
			}
		default:
			s.failf("node %d can't be recovered: %v", next.i, err)
		}
	}
	s.failf("the refusals do not lead to the recovery of node %d", p.i)
	return false
}

// advisedSurvivor returns the ID of the first node whose recovery the status at p advises, or "".
func (s scenario) advisedSurvivor(p *proc) string {
	report, _ := s.judge(p)
	for _, trouble := range report.Troubles {
		for _, step := range trouble.Steps {
			if step.Action == health.Recover {
				return step.Nodes[0]
			}
		}
	}
	return ""
}

// attemptRecovery makes one attempt to recover the running node p. A durable node is stopped for the attempt, and
// started again afterwards.
func (s scenario) attemptRecovery(p *proc) (err error) {
	if s.mode != Memory {
		p.crash(false)
		err = p.tryRecovery(cluster.OpenSurvivor)
		p.start("join")
		return err
	}

	isDone := false
	p.tryRecoveryInMemory(func(result error) { err, isDone = result, true })
	s.until("the attempt to recover has ended", healLimit, func() bool { return isDone })
	return err
}

// A node whose removal has begun is no member in its own metadata, so its recovery founds a separate cluster. The
// operator must empty the other nodes, which would otherwise continue the former cluster.
func TestRecoveryOfALeavingNodeFoundsASeparateCluster(t *testing.T) {
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		leader, leaving, _ := s.voters(1)
		s.connect(leader).expect(history.OK, "SET", "precious", "1")
		formerID, nodeID := leader.node.ClusterID, leaving.node.NodeID
		leader.post(func() { leader.node.RemoveMember(nodeID, func(error) {}) })
		s.until("the node knows that it is leaving", healLimit, func() bool {
			leaving.look()
			return len(leaving.stats.Leaving) > 0
		})

		nodes := s.faults.others()
		leaving.recoverShard(nodes)
		if leaving.node.ClusterID == formerID {
			s.failf("the recovered node has kept the cluster's ID")
		}
		isMissing := func(p *proc) bool { return !p.ready() || p.node.ClusterID != leaving.node.ClusterID }
		s.until("all nodes vote in the new cluster", healLimit, func() bool {
			return !slices.ContainsFunc(nodes, isMissing) && s.settled() && len(s.votersOf(1)) == 3
		})
		s.connect(leader).expect("2", "INCR", "precious")
	})
}
