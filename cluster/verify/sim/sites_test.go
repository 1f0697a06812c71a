package sim

import (
	"cmp"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/precondition"
)

var siteSeeds = flag.Int("sites", 0, "how many seeds TestSites runs, from -seed on; 0: the tier decides")

// TestSites runs deep seeds with a distant site of one or three nodes for each shard (checks C49 to C52 in doc.go).
// A third of the seeds has in-memory nodes, and a third moves databases between two shards.
func TestSites(t *testing.T) {
	tier.Medium(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	for s := *seed; s < *seed+uint64(cmp.Or(*siteSeeds, tier.Size(4, 20, 300))); s++ {
		if r := runSites(s); r.Err != nil {
			t.Errorf("the end of the trace:\n%s\nseed %d: %v\nrepeat it with: go test ./cluster/verify/sim "+
				"-run 'TestSites$' -sites 1 -seed %[2]d -follow", strings.Join(r.Tail, "\n"), s, r.Err)
		}
	}
}

const (
	mainSite = nodestatus.MainSite
	westSite = "west"

	siteRoundTrip = 80 * time.Millisecond
)

func otherSite(site string) string {
	if site == mainSite {
		return westSite
	}
	return mainSite
}

// twoSites is a world whose machines are at the main site and at a distant one.
type twoSites struct {
	*world
	siteOf   map[*proc]string
	voteless string // the site that must not gain a vote now, or ""
}

// newTwoSites moves the given machines to the site west, and begins to watch the votes.
func newTwoSites(w *world, west ...*proc) *twoSites {
	x := &twoSites{world: w, siteOf: map[*proc]string{}, voteless: westSite}
	for _, p := range w.procs {
		x.siteOf[p] = mainSite
		if slices.Contains(west, p) {
			x.siteOf[p] = westSite
		}
		p.configure = func(cfg *cluster.Config) { cfg.Site = x.siteOf[p] }
	}
	for _, from := range w.procs {
		for _, to := range w.procs {
			if x.siteOf[from] != x.siteOf[to] {
				w.net.path(from, to).distance = siteRoundTrip / 2
			}
		}
	}
	x.watchVotes()
	return x
}

// at returns the machines of a site whose nodes have been started.
func (x *twoSites) at(site string) []*proc {
	return slices.DeleteFunc(x.faults.others(), func(p *proc) bool { return x.siteOf[p] != site })
}

// hasVote reports whether the leader of some group counts the vote of a member of the site.
func (x *twoSites) hasVote(site string) bool {
	votes := func(m nodestatus.Member) bool { return m.Site == site && (m.Voter || m.Leaves) }
	for group := range x.groups + 1 {
		if l := x.leader(group); l != nil && slices.ContainsFunc(l.of(group).Members, votes) {
			return true
		}
	}
	return false
}

func (x *twoSites) watchVotes() {
	if x.voteless != "" && x.hasVote(x.voteless) {
		x.failf("C49: the site %s has gained a vote without a switchover\n%s", x.voteless, x.describe())
	}
	x.after(lookEvery, x.watchVotes)
}

// switchoverReply is the outcome of a request for a switchover.
type switchoverReply struct {
	hasArrived bool
	err        error
}

// askSwitchover requests a switchover at a node.
func (x *twoSites) askSwitchover(via *proc, site string) *switchoverReply {
	x.voteless = ""
	r := &switchoverReply{}
	x.faults.change(via, func(done func(error)) {
		via.node.SwitchOver(site, func(err error) {
			x.trace.add(via.i, "switchover", "to %s: %v", site, err)
			*r = switchoverReply{true, err}
			done(err)
		})
	})
	return r
}

// switchOver repeats a switchover until the node confirms it, and returns at that moment.
func (x *twoSites) switchOver(via *proc, site string) {
	for end := x.now + healLimit; ; x.runFor(200 * time.Millisecond) {
		r := x.askSwitchover(via, site)
		x.until("a reply to the switchover", healLimit, func() bool { return r.hasArrived })
		if r.err == nil {
			for _, p := range x.load.procs() { // The last sample of a status may precede the change of the voters.
				p.look()
			}
			return
		}
		if x.now > end {
			x.failf("C51: the switchover to %s does not end: %v\n%s", site, r.err, x.describe())
		}
	}
}

// requireWrites fails the run unless each node of the site soon acknowledges a write of the main workload.
func (x *twoSites) requireWrites(site, claim string) {
	x.load.since, x.load.progress = x.now, map[*proc]bool{}
	for _, p := range x.at(otherSite(site)) {
		x.load.progress[p] = true // The clients would otherwise keep trying the silent nodes.
	}
	x.until(claim, healLimit, func() bool {
		return !slices.ContainsFunc(x.at(site), func(p *proc) bool { return !x.load.progress[p] })
	})
	x.load.progress = nil
}

// siteFaults are the faults of a run with sites. The operator of a deep run also changes the members.
var siteFaults = []fault{
	{"kill a process", 4, func(f *faults, r *rand.Rand) bool { return f.kill(r, f.likelyLeader(r), r.IntN(2) == 0) }},
	{"cut a machine off", 2, isolate},
	{"part the network in two", 2, partition},
	{"stall one direction between two machines", 2, stallOneWay},
	{"break connections", 1, breakConnections},
	{"slow a path down", 1, slowPath},
	{"pause a process", 2, pause},
	{"hold up the applying of entries", 2, holdApplies},
	{"stall a disk", 1, stallDisk},
}

// runSites runs a deep seed with two sites: first with faults alone, then with switchovers among the faults, and at
// last with the loss of each site.
func runSites(seed uint64) Result {
	precondition.Enable()
	w := &world{opt: Options{Seed: seed, Deep: true, Mode: Always, Nodes: 6}, lists: true}
	if *follow {
		w.opt.Trace, w.opt.Debug = os.Stdout, true
	}
	r := w.rng("sites", 0)
	standbys := pick(r, 1, 3, 3)
	w.size = 3 + standbys
	layout := w.rng("layout of sites", 0)
	w.mode = pick(layout, Always, Always, Memory)
	hasTwoShards := layout.IntN(3) == 0
	w.cfg = knobs{
		partBytes: partBytes, graceBytes: 16 << 10, sendBuffer: 1 << 20, syncCost: time.Millisecond,
		netDelay: pick(r, 50*time.Microsecond, 2*time.Millisecond), voteTimeout: pick(r, 0, time.Second, time.Second),
	}

	w.drawDepth()
	w.memoryNode, w.cfg.partBytes, w.cfg.inflightMessages = 0, partBytes, 0
	d := w.deep
	d.kinds, d.restoresSoleVoter, d.valueBytesMax = slices.Clone(siteFaults), false, 20
	w.addMachines()
	if hasTwoShards {
		w.sessions = true
		w.addShard()
	}
	w.load, w.faults = newLoad(w), newFaults(w)
	w.lockers = &lockers{w: w, seen: make([]uint64, len(w.checkers))}

	var west []*proc
	if hasTwoShards { // The nodes start in order, and each shard must begin at the main site.
		west = slices.Concat(w.procs[3:w.size], w.procs[len(w.procs)-standbys:])
	} else {
		for _, i := range r.Perm(w.size)[:standbys] {
			west = append(west, w.procs[i])
		}
	}
	x := newTwoSites(w, west...)
	return w.perform(func() { x.run(r) })
}

func (x *twoSites) run(r *rand.Rand) {
	x.endStartups()
	x.form()
	x.load.start()
	x.startMoves()
	x.faults.start()
	x.runFor(3 * time.Second)
	x.deep.kinds = append(x.deep.kinds,
		fault{"switch over", 12, x.switchOverAtRandom}, fault{"cut the link", 3, x.cutLink})
	x.runFor(6 * time.Second)

	x.faults.stop()
	x.until("C51: the voters are at one site after the faults", settleLimit, func() bool {
		isAnyStopping := slices.ContainsFunc(x.faults.others(), func(p *proc) bool { return p.leaving })
		return x.settledInAPause() && x.hasVote(mainSite) != x.hasVote(westSite) && !x.faults.isChanging() &&
			!isAnyStopping
	})
	members := x.leader(1).of(1).Members
	isAtActiveSite := func(m nodestatus.Member) bool { return m.IsDesired && !m.IsStandby }
	active := members[slices.IndexFunc(members, isAtActiveSite)].Site
	x.loseStandbyDuringSwitchover(r, active)
	x.loseSiteAfterSwitchover(r, active)

	x.load.stop()
	x.endMoves()
	x.until("all members have caught up", settleLimit, x.settled)
	x.load.lastReads()
	x.until("replies to the last reads", readLimit, func() bool { return x.load.idle() && x.level() && x.replied() })
	x.check()
}

// endStartups lets each node without a node.Core report that it serves, which a switchover requires.
func (x *twoSites) endStartups() {
	for _, p := range x.procs {
		if p.node != nil && p.core == nil {
			p.post(func() { p.node.MayServe() })
		}
	}
	x.after(lookEvery, x.endStartups)
}

// settledInAPause is like settled, but also holds the clients back, because a distant site always trails a busy leader.
func (x *twoSites) settledInAPause() bool {
	const pause = 5 * siteRoundTrip
	if x.now > x.load.hush+pause {
		x.load.hush = x.now + pause
	}
	return x.settled()
}

func (x *twoSites) switchOverAtRandom(f *faults, r *rand.Rand) bool {
	via := f.any(r)
	if !via.member() {
		return false
	}
	x.askSwitchover(via, pick(r, mainSite, westSite))
	return true
}

func (x *twoSites) cutLink(f *faults, r *rand.Rand) bool {
	x.stallLink(faultDuration(r))
	return true
}

// stallLink holds back all packets between the sites for the given time.
func (x *twoSites) stallLink(d time.Duration) {
	for _, a := range x.at(mainSite) {
		for _, b := range x.at(westSite) {
			x.faults.stallFor(a, b, d)
			x.faults.stallFor(b, a, d)
		}
	}
}

// loseStandbyDuringSwitchover asks for a switchover to a site that has just gone silent, and then undoes the request.
func (x *twoSites) loseStandbyDuringSwitchover(r *rand.Rand, active string) {
	via := pick(r, x.at(active)...)
	x.stallLink(time.Hour)
	x.runFor(siteRoundTrip) // The packets that were under way have arrived.
	asked := x.askSwitchover(via, otherSite(active))
	x.runFor(time.Second)
	x.requireWrites(active, "C52: the active site serves while the standby is silent")
	x.until("a reply to the switchover", healLimit, func() bool { return asked.hasArrived })
	if !errors.Is(asked.err, cluster.ErrUncertain) && !errors.Is(asked.err, cluster.ErrRefused) {
		x.failf("C50: a switchover to a silent site ends with %v", asked.err)
	}

	x.switchOver(via, active)
	x.voteless = otherSite(active)
	x.faults.endAll()
	x.until("the standby catches up", settleLimit, x.settledInAPause)
}

// loseSiteAfterSwitchover cuts the power of the old site at the moment at which a switchover is confirmed.
func (x *twoSites) loseSiteAfterSwitchover(r *rand.Rand, old string) {
	x.switchOver(pick(r, x.faults.others()...), otherSite(old))
	for _, p := range x.at(old) {
		p.crash(true)
	}
	x.requireWrites(otherSite(old), "C50: the new site serves without the old one")
	x.voteless = old
	for _, p := range x.at(old) {
		p.start("join")
	}
	x.runFor(time.Second)
}
