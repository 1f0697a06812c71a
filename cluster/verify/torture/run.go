package torture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/history/vectorsets"
	"github.com/laurocaetano/foxtail/cluster/verify/sim"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/load"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/network"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// Options configure a torture run.
type Options struct {
	Seed   uint64
	Time   time.Duration // duration of the workload and the faults, excluding the final checks
	Nodes  int
	Shards int      // 2 adds a second shard with the same number of nodes (shards.go)
	Faults []string // names of the faults to inject; empty means all
	Mode   sim.Mode // durability mode; sim.Any lets the seed choose
	Rate   int      // calls per second
	Netns  bool     // inject packet faults between network namespaces; needs Linux and root
	Dir    string   // directory for data, logs and diagrams of non-linearizable histories
	Exe    string   // the foxtail binary
	Out    io.Writer
}

// setups lists the durability configurations from which the seed chooses. Only appendfsync always is combined with a
// simulated power loss, because the checks cannot allow for the writes that everysec and no may lose. Adding the delay
// of a network disk covers the fsyncs that run in the background while clients read.
var setups = []setup{
	{sim.Always, []string{"--kill-loses-unsynced", "yes"}},
	{sim.Always, []string{"--kill-loses-unsynced", "yes", "--debug-sync-delay", "2000"}},
	{sim.Always, nil},
	{sim.EverySec, []string{"--appendfsync", "everysec"}},
	{sim.No, []string{"--appendfsync", "no"}},
	{sim.Memory, []string{"--appendonly", "no"}},
	{sim.Memory, []string{"--appendonly", "no"}},
}

type setup struct {
	mode sim.Mode
	args []string
}

// run is a cluster and the clients that check it.
type run struct {
	opt     Options
	setup   setup
	begin   time.Time
	nodes   []*process.Node
	others  []*process.Node // nodes of the second shard
	cuts    bool            // database 0 is partitioned before its first move, and moves by slot ranges
	links   links
	packets *network.Switch // the packet switch behind links; nil without Options.Netns
	load    *load.Load
	lives   uint64 // number of disasters so far
	idle    bool   // the workload is stopped for a disaster
	tally   map[string]*tally

	readyURLs []string // each node's /readyz URL, with the second shard last
	audits    audits
	copies    copies
}

// links injects faults into the network between the nodes. It is implemented by network.Proxies and network.Switch.
type links interface {
	Set(from, to int, c network.Condition)
	Heal()
	HealNode(node int) (wasBad bool)
	Refuse(node int)
	Accept(node int) error
	Break(from, to int)
	Move(node, port int) (announced int, err error)
	Close() error
}

// tally holds the statistics of one kind of fault.
type tally struct {
	times int
	gap   time.Duration // the longest time without a write
}

// Run starts a cluster, injects faults while clients use it, and returns nil if all checks pass.
func Run(ctx context.Context, opt Options) (err error) {
	r := &run{opt: opt, begin: time.Now(), tally: map[string]*tally{}, cuts: opt.Shards > 1 && opt.Seed%2 == 0}
	chosen, err := r.draw()
	if err != nil {
		return err
	}

	defer func() {
		err = r.withLogs(err)
		for _, n := range slices.Concat(r.nodes, r.others) {
			n.Cleanup()
		}
		if r.links != nil {
			err = errors.Join(err, r.links.Close())
		}
	}()

	if err := r.start(); err != nil {
		return err
	}
	r.say("%d nodes are up", len(r.nodes))

	r.startLoad()
	err = r.torture(ctx, chosen)
	if !r.idle {
		r.load.Stop()
	}
	if err == nil {
		err = r.verify(ctx)
	}

	report := r.load.Report()
	if bad := report.Bad(); bad != nil && (err == nil || report.ProblemsCount > 0) {
		err = errors.Join(err, bad)
	}
	fmt.Fprintf(opt.Out, "\n%v\n%s", report, r.summary())
	return err
}

func (r *run) say(format string, args ...any) {
	fmt.Fprintf(r.opt.Out, "%7.1fs  %s\n", time.Since(r.begin).Seconds(), fmt.Sprintf(format, args...))
}

func (r *run) addrs() (out []string) {
	for _, n := range r.nodes {
		out = append(out, n.Addr())
	}
	return out
}

// clientAddrs returns the addresses of all nodes, those of the second shard last.
func (r *run) clientAddrs() []string {
	out := r.addrs()
	for _, n := range r.others {
		out = append(out, n.Addr())
	}
	return out
}

// draw uses the seed to pick a durability configuration that fits the requested mode and faults. It returns the faults
// to inject.
func (r *run) draw() (chosen []fault, err error) {
	for _, i := range rand.New(rand.NewPCG(r.opt.Seed, 0)).Perm(len(setups)) {
		if r.setup = setups[i]; r.opt.Mode != sim.Any && r.opt.Mode != r.setup.mode {
			continue
		}
		if chosen, err = r.choose(r.opt.Faults); err == nil {
			break
		}
	}
	return chosen, err
}

// start starts the nodes, all with the same list of addresses.
func (r *run) start() error {
	args := []string{"--enable-debug-command", "local", "--dir-quota", noQuota}
	args = append(args, "--vector-set-links-from", fmt.Sprint(vectorsets.LinksFrom))
	if r.opt.Netns {
		args = append(args, "--enable-debug-command", "yes", "--protected-mode", "no") // the clients have another address
	}
	args = append(args, "--auto-aof-rewrite-min-size", []string{"256kb", "1mb", "64mb"}[r.opt.Seed%3])
	// Any five consecutive seeds cover all combinations of reply-thread and io-uring, on any number of cores.
	args = append(args, "--reply-thread", []string{"yes", "yes", "yes", "no", "no"}[r.opt.Seed%5])
	args = append(args, "--io-uring", []string{"yes", "yes", "no", "yes", "no"}[r.opt.Seed%5])
	if !r.returnsPops() {
		args = append(args, "--pop-delivery", "at-most-once")
	}
	if r.opt.Shards > 1 {
		args = append(args, "--archive", r.archive())
	}
	args = append(args, r.setup.args...)
	r.say("starting with %s", strings.Join(args, " "))

	for i := range r.opt.Nodes {
		n, err := process.New(fmt.Sprintf("node %d", i+1), r.opt.Exe, fmt.Sprintf("%s/%d", r.opt.Dir, i+1), args...)
		if err != nil {
			return err
		}
		r.nodes = append(r.nodes, n)
	}

	if err := r.addShard(args); err != nil {
		return err
	}
	if err := r.connect(); err != nil {
		return err
	}
	if err := r.prepareAudits(); err != nil {
		return err
	}

	r.listAll()
	for _, n := range r.nodes {
		if err := n.Launch(); err != nil {
			return err
		}
	}
	if err := ready(r.nodes); err != nil {
		return err
	}
	return r.startShard()
}

// listAll sets the join list of each node of the first shard to all addresses of that shard, for the node's next
// start.
func (r *run) listAll() {
	for _, n := range r.nodes {
		n.Join = strings.Join(r.addrs(), ",")
	}
}

// waitReady waits until all nodes serve reads and vote.
func (r *run) waitReady() error {
	if err := ready(r.nodes); err != nil {
		return err
	}
	return ready(r.others)
}

// ready waits until all given nodes of a shard serve reads and are voters.
func ready(nodes []*process.Node) error {
	for _, n := range nodes {
		if err := n.WaitReady(); err != nil {
			return err
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	return process.WaitVoters(nodes, len(nodes))
}

// connect creates the proxies or the packet switch, and routes the nodes' traffic through them.
func (r *run) connect() error {
	if r.opt.Netns {
		s, err := network.NewSwitch(len(r.nodes), r.opt.Seed)
		if err != nil {
			return err
		}
		r.links, r.packets = s, s
		for i, n := range r.nodes {
			n.Host = s.Addr(i)
			n.Starter = func(cmd *exec.Cmd) error { return s.Start(i, cmd) }
		}
		return nil
	}

	var ports []int
	all := slices.Concat(r.nodes, r.others)
	for _, n := range all {
		ports = append(ports, n.Bus)
	}
	p, err := network.NewProxies(ports)
	if err != nil {
		return err
	}

	r.links = p
	for i, n := range all {
		n.Announced = p.Port(i)
	}
	return nil
}

// torture injects and repairs faults until Options.Time has passed. It injects at least one fault.
func (r *run) torture(ctx context.Context, faults []fault) error {
	var bag []fault
	for n := uint64(1); (n == 1 || time.Since(r.begin) < r.opt.Time) && ctx.Err() == nil; n++ {
		s := &step{run: r, rng: rand.New(rand.NewPCG(r.opt.Seed, n))}
		s.formerAddrs = r.clientAddrs()
		s.remedies = map[remedyAt]func() error{}

		// Faults are drawn without replacement, so that each fault has its turn before the bag is filled again.
		if len(bag) == 0 {
			bag = slices.Clone(faults)
			s.rng.Shuffle(len(bag), func(i, k int) { bag[i], bag[k] = bag[k], bag[i] })
		}
		hit := bag[:1]
		bag = bag[1:]

		second := faults[s.rng.IntN(len(faults))]
		mayCombine := second.gentle && second.name != hit[0].name && !hit[0].alone
		if mayCombine && s.rng.IntN(3) == 0 {
			hit = []fault{second, hit[0]}
		}

		if err := s.do(ctx, hit); err != nil {
			return fmt.Errorf("after %s: %w", s.text.String(), err)
		}
	}
	return ctx.Err()
}

// step is one round of a run, from the injection of a fault until the cluster has recovered. A second fault that stops
// no node may be injected in the same round.
type step struct {
	*run
	rng     *rand.Rand
	text    strings.Builder // what was done, for the log
	repairs []func() error

	formerAddrs     []string                  // the nodes' client addresses before the fault
	remedies        map[remedyAt]func() error // idempotent repairs that an audit may make before the fault ends
	degradesClients bool                      // the fault also loses or delays the packets of clients
}

// note adds a detail to the log.
func (s *step) note(format string, args ...any) { fmt.Fprintf(&s.text, ", "+format, args...) }

// repair registers f to be called when the fault ends.
func (s *step) repair(f func() error) { s.repairs = append(s.repairs, f) }

// do injects the given faults, audits the status, repairs the faults, and waits until the cluster has recovered.
func (s *step) do(ctx context.Context, hit []fault) error {
	normal, err := s.normalLatency()
	if err != nil {
		return err
	}
	// Discard the longest pause in writes so far, so that the next measurement covers only these faults.
	s.load.TakeGap()

	var node int
	for i, f := range hit {
		if i > 0 {
			s.text.WriteString("; ")
		}
		s.text.WriteString(f.name)
		if node = -1; f.node != nil {
			if node, err = f.node(s); err != nil {
				return err
			}
			s.note("node %d", node+1)
		}
		if err := f.do(s, node); err != nil {
			return err
		}
	}

	// The last fault is the main one. A fault before it is gentle, which means that it stops no node.
	f := hit[len(hit)-1]
	end := time.Now().Add(s.ms(0, 2500))
	if len(hit) == 1 && f.sparesQuorum() {
		if err := s.checkLiveness(ctx, node, normal); err != nil {
			return err
		}
	}
	if !f.instant {
		sleep(ctx, time.Until(end))
	}

	if err := s.audit(s.rng.IntN(len(s.formerAddrs))); err != nil {
		return err
	}

	for _, repair := range slices.Backward(s.repairs) {
		if err := repair(); err != nil {
			return err
		}
	}
	repaired := time.Now()
	if err := s.recovered(); err != nil {
		return err
	}
	took := time.Since(repaired)

	sleep(ctx, time.Duration(200+s.rng.IntN(800))*time.Millisecond)
	gap := s.load.TakeGap()

	for _, h := range hit {
		if s.tally[h.name] == nil {
			s.tally[h.name] = &tally{}
		}
		s.tally[h.name].times++
	}
	s.tally[f.name].gap = max(s.tally[f.name].gap, gap)
	s.say("%s: no write for %v, recovered %v after the repair", s.text.String(), gap.Round(time.Millisecond), took.Round(time.Millisecond))
	return nil
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// recovered waits until all nodes reply and vote (T1, T2).
func (r *run) recovered() error {
	if err := r.waitReady(); err != nil {
		return err
	}
	want := r.load.Progress() + 5
	return process.Until("writes to go through", func() error {
		if got := r.load.Progress(); got < want {
			return fmt.Errorf("%d are missing", want-got)
		}
		return nil
	})
}

// withLogs appends to a non-nil error the last log lines of each process that has failed.
func (r *run) withLogs(err error) error {
	if err == nil {
		return nil
	}
	for _, n := range slices.Concat(r.nodes, r.others) {
		if ended := n.Ended(); ended != nil {
			log, logErr := n.Log()
			err = errors.Join(err, logErr, fmt.Errorf("%s: %w; its log ends:\n%s", n.Name, ended, process.LogEnd(log)))
		}
	}
	return err
}
