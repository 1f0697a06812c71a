package torture

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/internal/audit"
	"github.com/laurocaetano/foxtail/cluster/verify/sim"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/network"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// fault is one kind of fault. Its do function injects the fault, and registers the matching repair with step.repair.
type fault struct {
	name, what string
	node       func(s *step) (int, error) // chooses the target node; if nil, the do function chooses
	do         func(s *step, node int) error
	outage     bool // the fault may remove the quorum, so writes may fail
	gentle     bool // the fault stops no node, and may be combined with another fault
	instant    bool // the fault is over when its do function returns
	alone      bool // the fault must not be combined with another fault
	netns      bool // needs Options.Netns
	shards     bool // requires two shards
	disk       bool // needs nodes with their data on disk
	oneShard   bool // requires a single shard
}

// sparesQuorum reports whether the fault lasts, and leaves all nodes but one healthy.
func (f fault) sparesQuorum() bool { return f.node != nil && !f.instant && !f.outage }

var faults = []fault{
	{name: "kill-leader", what: "kill -9 of the leader", node: leader, do: kill},
	{name: "kill-follower", what: "kill -9 of a follower", node: follower, do: kill},
	{name: "kill-majority", what: "kill -9 of a majority", do: killMajority, outage: true, disk: true},
	{name: "kill-all", what: "kill -9 of all nodes", do: killAll, outage: true, disk: true},
	{name: "kill-starting", what: "a node is killed repeatedly while it starts", node: anyNode, do: killStarting,
		instant: true},
	{name: "stop-leader", what: "SIGTERM to the leader", node: leader, do: stop},
	{name: "rolling-restart", what: "rolling restart of all nodes", do: rollingRestart, instant: true},
	{name: "move", what: "one node, two or all come back with new addresses", do: move, outage: true, disk: true},
	{name: "pause-leader", what: "SIGSTOP of the leader", node: leader, do: pause},
	{name: "pause-follower", what: "SIGSTOP of a follower", node: follower, do: pause},
	{name: "cut-leader", what: "the leader is cut off", node: leader, do: cutOff},
	{name: "cut-follower", what: "a follower is cut off", node: follower, do: cutOff},
	{name: "cut-one-way", what: "the leader sends but does not receive, or the other way round", node: leader, do: cutOneWay},
	{name: "cut-from-leader", what: "a follower is cut off from the leader only", node: follower, do: cutFromLeader},
	{name: "far-behind", what: "a follower receives entries more slowly than clients write", node: follower,
		do: farBehind},
	{name: "slow-node", what: "all links of one node are slow", node: leaderOrAny, do: slowNode},
	{name: "wake-alone", what: "the leader is paused, and cut off when it wakes", node: leader, do: wakeAlone},
	{name: "partition", what: "groups of nodes that don't reach each other", do: partition, outage: true},
	{name: "cut-some", what: "some links are cut, each in one direction", do: cutSome, outage: true},
	{name: "bridge", what: "two halves with one node between them", do: bridge, outage: true},
	{name: "flap", what: "a node's connections break again and again", node: anyNode, do: flap, instant: true},
	{name: "slow", what: "slow links", do: slow, gentle: true},
	{name: "lossy", what: "links that stall as if packets were lost", do: lossy, gentle: true},
	{name: "disk-full", what: "a node's disk is full", node: anyNode, do: diskFull, disk: true},
	{name: "disks-full", what: "all disks are full", do: disksFull, outage: true, disk: true},
	{name: "disk-stalled", what: "no fsync of a node completes", node: leaderOrAny, do: stallDisk, disk: true},
	{name: "damage", what: "flipped bits in a follower's files, which it must report", node: follower, do: damage,
		instant: true, alone: true, disk: true},
	{name: "short-log", what: "the end of a node's log is cut off or zeroed, and the node must catch up",
		node: leaderOrAny, do: shortLog, instant: true, alone: true, disk: true},
	{name: "lost-log", what: "a node's log is deleted, and the node must join again", node: leaderOrAny, do: lostLog,
		instant: true, alone: true, disk: true},
	{name: "lost-snapshots", what: "the snapshots of all running nodes are deleted or cut short", do: lostSnapshots,
		instant: true, alone: true, disk: true},
	{name: "wipe", what: "a node loses its directory and joins again", node: leaderOrAny, do: wipe, instant: true, alone: true},
	{name: "wipe-minority", what: "all but a majority lose their directories at once", do: wipeMinority, instant: true, alone: true},
	{name: "old-copy", what: "a node starts with an older copy of its directory", node: leaderOrAny, do: oldCopy, instant: true, alone: true, disk: true},
	{name: "old-copies", what: "all nodes start from disk snapshots taken at different times", do: oldCopies,
		instant: true, alone: true, outage: true, disk: true, oneShard: true},
	{name: "recover", what: "all nodes but one are permanently lost, that one is recovered, and new nodes join",
		node: anyNode, do: recoverOne, instant: true, alone: true, outage: true, oneShard: true},
	{name: "old-member", what: "one node is recovered, and another node starts with its old directory", do: oldMember,
		instant: true, alone: true, outage: true, disk: true, oneShard: true},
	{name: "remove", what: "a follower is removed, and added again as a new member", node: follower, do: remove, instant: true, alone: true},
	{name: "transfer", what: "leadership is transferred", node: leader, do: transfer, instant: true, gentle: true},
	{name: "snapshot", what: "all nodes take a snapshot", do: snapshot, instant: true, gentle: true},
	{name: "clock", what: "a node's wall clock jumps", node: anyNode, do: clock, gentle: true},
	{name: "move-database", what: "the clients' database goes to another shard", do: moveDatabase, shards: true, gentle: true},
	{name: "kill-moving", what: "kill -9 of a leader, or of all nodes of a shard, while the database moves", do: killMoving, shards: true, outage: true},
	{name: "kill-other", what: "kill -9 of a node of the second shard", do: killOther, shards: true},
	{name: "kill-others", what: "kill -9 of all nodes of the second shard", do: killOthers, shards: true, outage: true, disk: true},
	{name: "unplug", what: "a node is cut off, from its clients as well", node: leaderOrAny, do: unplug, netns: true},
	{name: "vanish", what: "a node is cut off and dies, and its peers are not notified", node: leaderOrAny, do: vanish, netns: true},
	{name: "reset", what: "connections are reset, and one end does not notice", do: reset, netns: true, instant: true},
	{name: "blink", what: "a node's links come and go, and connections stay", node: leaderOrAny, do: blink, netns: true, instant: true},
	{name: "lose", what: "packets are lost, also those of clients", do: lose, netns: true, gentle: true},
	{name: "reorder", what: "packets are reordered", do: reorder, netns: true, gentle: true},
	{name: "duplicate", what: "packets arrive twice", do: duplicate, netns: true, gentle: true},
	{name: "corrupt", what: "bits of packets are flipped", do: corrupt, netns: true, gentle: true},
	{name: "narrow", what: "links of little bandwidth and short queues", do: narrow, netns: true, gentle: true},
}

// lacks names an option that the fault requires and this run does not have. It returns "" if the fault can be used.
func (r *run) lacks(f fault) string {
	switch {
	case f.netns && !r.opt.Netns:
		return "--netns"
	case f.shards && r.opt.Shards < 2:
		return "--shards 2"
	case f.oneShard && r.opt.Shards > 1:
		return "--shards 1"
	case f.disk && r.setup.mode == sim.Memory:
		return "data on disk, so another --mode"
	}
	return ""
}

// choose returns the faults with the given names. If names is empty, it returns all faults that this run supports.
func (r *run) choose(names []string) (out []fault, err error) {
	if len(names) == 0 {
		return slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return r.lacks(f) != "" }), nil
	}
	for _, name := range names {
		f, ok := find(name)
		if !ok {
			return nil, fmt.Errorf("there is no fault %q; --list shows all", name)
		}
		if lacks := r.lacks(f); lacks != "" {
			return nil, fmt.Errorf("the fault %q needs %s", name, lacks)
		}
		out = append(out, f)
	}
	return out, nil
}

func find(name string) (fault, bool) {
	at := slices.IndexFunc(faults, func(f fault) bool { return f.name == name })
	return faults[max(at, 0)], at >= 0
}

func leader(s *step) (int, error) { return process.Leader(s.nodes) }

func follower(s *step) (int, error) {
	i, err := leader(s)
	return (i + 1 + s.rng.IntN(len(s.nodes)-1)) % len(s.nodes), err
}

func anyNode(s *step) (int, error) { return s.rng.IntN(len(s.nodes)), nil }

func leaderOrAny(s *step) (int, error) {
	if s.rng.IntN(2) == 0 {
		return anyNode(s)
	}
	return leader(s)
}

// each runs the callback for each node, and stops at the first error.
func each(nodes []int, do func(i int) error) error {
	for _, i := range nodes {
		if err := do(i); err != nil {
			return err
		}
	}
	return nil
}

func (s *step) killThese(nodes []int) error {
	s.repair(func() error { return each(nodes, func(i int) error { return launchIfStopped(s.nodes[i]) }) })
	return each(nodes, func(i int) error { return s.nodes[i].Kill() })
}

func kill(s *step, i int) error { return s.killThese([]int{i}) }

func killMajority(s *step, _ int) error {
	nodes := s.rng.Perm(len(s.nodes))[:len(s.nodes)/2+1]
	s.note("nodes %s", numbers(nodes))
	return s.killThese(nodes)
}

func killAll(s *step, _ int) error { return s.killThese(s.rng.Perm(len(s.nodes))) }

func killStarting(s *step, i int) error {
	times := 2 + s.rng.IntN(4)
	s.note("%d times", times)
	for range times {
		if err := s.nodes[i].Kill(); err != nil {
			return err
		}
		if err := s.nodes[i].Launch(); err != nil {
			return err
		}
		time.Sleep(s.ms(0, 200)) // the next kill hits a random point of the startup
	}
	return nil
}

// ms returns a random duration in the range [lo, hi) milliseconds.
func (s *step) ms(lo, hi int) time.Duration {
	return time.Duration(lo+s.rng.IntN(hi-lo)) * time.Millisecond
}

func stop(s *step, i int) error {
	s.restartLater(s.nodes[i])
	return s.nodes[i].Stop()
}

func rollingRestart(s *step, _ int) error { return s.restartEach(s.rng.Perm(len(s.nodes))) }

// restartEach performs a rolling restart, as a StatefulSet does: it stops each node only after the previous node has
// started again.
func (r *run) restartEach(nodes []int) error {
	return each(nodes, func(i int) error {
		if err := r.nodes[i].Stop(); err != nil {
			return fmt.Errorf("%s: SIGTERM: %w", r.nodes[i].Name, err)
		}
		return r.nodes[i].Start()
	})
}

func move(s *step, _ int) error {
	nodes := s.rng.Perm(len(s.nodes))[:[]int{1, 2, len(s.nodes)}[s.rng.IntN(3)]]
	s.note("nodes %s", numbers(nodes))
	if err := s.killThese(nodes); err != nil {
		return err
	}
	return each(nodes, s.moveNode)
}

// moveNode gives a stopped node new ports. Running nodes do not know them.
func (r *run) moveNode(i int) (err error) {
	n := r.nodes[i]
	if err := n.Move(); err != nil {
		return err
	}
	r.load.SetAddr(i, n.Addr())
	r.listAll()
	n.Announced, err = r.links.Move(i, n.Bus)
	return err
}

func pause(s *step, i int) error {
	s.repair(s.nodes[i].Resume)
	s.remedies[remedyAt{audit.Unblock, i}] = s.nodes[i].Resume
	return s.nodes[i].Pause()
}

// link applies the condition to each directed link between nodes that the predicate selects, until the fault ends.
func (s *step) link(c network.Condition, which func(from, to int) bool) {
	s.repair(s.heal)
	for from := range s.nodes {
		for to := range s.nodes {
			if from != to && which(from, to) {
				s.links.Set(from, to, c)
			}
		}
	}
}

func (s *step) heal() error { s.links.Heal(); return nil }

var cut = network.Condition{Cut: true}

func cutOff(s *step, i int) error {
	s.link(cut, func(from, to int) bool { return from == i || to == i })
	return nil
}

func cutOneWay(s *step, i int) error {
	if s.rng.IntN(2) == 0 {
		s.note("which only receives")
		s.link(cut, func(from, _ int) bool { return from == i })
	} else {
		s.note("which only sends")
		s.link(cut, func(_, to int) bool { return to == i })
	}
	return nil
}

func cutFromLeader(s *step, i int) error {
	l, err := leader(s)
	s.link(cut, func(from, to int) bool { return from == i && to == l || from == l && to == i })
	return err
}

// farBehind makes a node lag: it limits the bandwidth to the node, and writes more data than can arrive during an
// audit. Proxies have no rate limit, but their delay of each chunk has the same effect.
func farBehind(s *step, i int) error {
	s.link(network.Condition{Delay: 150 * time.Millisecond, Rate: 200_000}, func(_, to int) bool { return to == i })
	l, err := leader(s)
	if err != nil {
		return err
	}
	for range 16 {
		_, err := process.Ask(s.nodes[l].Addr(), "SET", "ballast", strings.Repeat("x", 256<<10))
		if err != nil { // there was an election; the audit examines whatever state results
			s.note("%v", err)
			break
		}
	}
	return nil
}

// wakeAlone pauses and isolates the leader, so that the other nodes elect a new leader. When the old leader resumes,
// clients' reads are waiting in its sockets, and no peer can tell it that it was deposed.
func wakeAlone(s *step, i int) error {
	sleeps := s.ms(1500, 3000)
	s.note("for %v", sleeps)
	if err := cutOff(s, i); err != nil {
		return err
	}
	if err := s.nodes[i].Pause(); err != nil {
		return err
	}
	time.Sleep(sleeps) // the other nodes elect a leader meanwhile
	return s.nodes[i].Resume()
}

func partition(s *step, _ int) error {
	side := make([]int, len(s.nodes))
	for i := range side {
		side[i] = s.rng.IntN(2 + s.rng.IntN(2))
	}
	s.note("sides %v", side)
	s.link(cut, func(from, to int) bool { return side[from] != side[to] })
	return nil
}

func cutSome(s *step, _ int) error {
	s.link(cut, func(from, to int) bool {
		yes := s.rng.IntN(5) < 2
		if yes {
			s.note("%d>%d", from+1, to+1)
		}
		return yes
	})
	return nil
}

func bridge(s *step, _ int) error {
	order := s.rng.Perm(len(s.nodes))
	middle := order[0]
	half := len(order) / 2
	s.note("node %d between %s and %s", middle+1, numbers(order[1:half+1]), numbers(order[half+1:]))
	left := func(i int) bool { return slices.Index(order, i) <= half }
	s.link(cut, func(from, to int) bool { return from != middle && to != middle && left(from) != left(to) })
	return nil
}

func flap(s *step, i int) error {
	times := 3 + s.rng.IntN(15)
	s.note("%d times", times)
	for range times {
		for k := range s.nodes {
			s.links.Break(i, k)
			s.links.Break(k, i)
		}
		time.Sleep(s.ms(20, 220)) // a random interval between the breaks
	}
	return nil
}

func slow(s *step, _ int) error {
	c := network.Condition{Delay: s.ms(2, 62)}
	i := s.rng.IntN(2 * len(s.nodes))
	all := i >= len(s.nodes)
	s.note("by %v", c.Delay)
	if !all {
		s.note("node %d", i+1)
	}
	s.link(c, func(from, to int) bool { return all || from == i || to == i })
	return nil
}

func slowNode(s *step, i int) error {
	c := network.Condition{Delay: s.ms(130, 200)} // A leader hands over only for round trips above 200 ms.
	s.note("by %v", c.Delay)
	s.link(c, func(from, to int) bool { return from == i || to == i })
	return nil
}

func lossy(s *step, _ int) error {
	oneIn := 5 + s.rng.IntN(100)
	s.note("one packet in %d", oneIn)
	s.link(network.Condition{Lose: 1 / float64(oneIn)}, func(int, int) bool { return true })
	return nil
}

func transfer(s *step, i int) error {
	_, err := process.Ask(s.nodes[i].Addr(), "RAFT", "TRANSFER")
	return unlessBusy(err)
}

func snapshot(s *step, _ int) error {
	for _, n := range s.nodes {
		if _, err := process.Ask(n.Addr(), "RAFT", "SNAPSHOT", "NOW"); unlessBusy(err) != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
	}
	return nil
}

// unlessBusy returns err, or nil if err only shows that the cluster was temporarily unable to run the command.
func unlessBusy(err error) error {
	if process.IsClosed(err) {
		return nil
	}
	for _, busy := range []string{"UNCERTAIN", "transfer", "i/o timeout"} {
		if err != nil && strings.Contains(err.Error(), busy) {
			return nil
		}
	}
	return err
}

func clock(s *step, i int) error {
	const jumpMaxMs = 10000
	s.notePeriod(&s.copies.skewed, jumpMaxMs) // the times in a log never go back, so they stay ahead after the repair
	ms := s.rng.IntN(2*jumpMaxMs) - jumpMaxMs
	s.note("%d ms", ms)
	s.load.Moved()
	return s.set(i, []string{"DEBUG", "CLOCK-OFFSET"}, fmt.Sprint(ms), "0")
}

// set sends a node a command that sets a value, and after the fault the same command
// with the normal value.
func (s *step) set(i int, command []string, value, normal string) error {
	ask := func(value string) error {
		return s.nodes[i].WaitFor(command[0], func() error {
			_, err := process.Ask(s.nodes[i].Addr(), append(slices.Clip(command), value)...)
			return err
		})
	}
	s.repair(func() error { return ask(normal) })
	return ask(value)
}

func numbers(nodes []int) string {
	var out []string
	for _, i := range nodes {
		out = append(out, fmt.Sprint(i+1))
	}
	return strings.Join(out, " ")
}
