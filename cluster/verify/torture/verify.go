package torture

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/sim"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// restartAll kills all nodes at once and starts them. Nodes in memory would lose everything: they
// restart one after the other.
func (r *run) restartAll() error {
	all := make([]int, len(r.nodes))
	for i := range all {
		all[i] = i
	}
	if r.setup.mode == sim.Memory {
		return r.restartEach(all)
	}
	if err := each(all, func(i int) error { return r.nodes[i].Kill() }); err != nil {
		return err
	}
	return each(all, func(i int) error { return r.nodes[i].Launch() })
}

// verify reads everything again after a restart of all nodes (T3, T4, T5), and restores the archive (T8).
func (r *run) verify(ctx context.Context) error {
	if err := r.verifyCopies(ctx); err != nil {
		return fmt.Errorf("T8: %w", err)
	}
	if len(r.others) > 0 { // only the first shard's digests are compared, so move the data there
		if err := r.gather(); err != nil {
			return err
		}
	}

	r.say("the load has ended; all nodes restart for the last checks")
	if err := r.restartAll(); err != nil {
		return err
	}

	for _, n := range r.nodes {
		if err := n.WaitReady(); err != nil {
			return err
		}
		if err := r.load.Verify(n.Addr()); err != nil {
			return fmt.Errorf("the last reads at %s: %w", n.Name, err)
		}
	}
	if err := process.Until("equal states", r.sameState); err != nil {
		return fmt.Errorf("T4: %w", err)
	}

	for _, n := range r.nodes { // all at once, because a voter would otherwise wait for the stopped ones to return
		if err := n.Signal(syscall.SIGTERM); err != nil {
			return fmt.Errorf("%s: SIGTERM: %w", n.Name, err)
		}
	}
	for _, n := range r.nodes {
		if err := n.WaitExit(); err != nil {
			return fmt.Errorf("%s: SIGTERM: %w", n.Name, err)
		}
	}

	if r.setup.mode == sim.Memory { // there are no files
		return nil
	}
	for _, n := range r.nodes {
		if out, err := r.check(n); err != nil {
			return fmt.Errorf("T5: foxtail check of %s: %w\n%s", n.Name, err, out)
		}
	}
	return nil
}

// sameState compares the nodes' digests, which may differ while a key expires.
func (r *run) sameState() error {
	var digests []string
	for _, n := range r.nodes {
		v, err := process.Ask(n.Addr(), "DEBUG", "DIGEST")
		if err != nil {
			return err
		}
		digests = append(digests, v.Str)
	}
	if len(slices.Compact(slices.Clone(digests))) > 1 || strings.Trim(digests[0], "0") == "" {
		return fmt.Errorf("the nodes' states have the digests %q", digests)
	}
	return nil
}

// summary lists the faults, and how long no write went through.
func (r *run) summary() string {
	var parts []string
	var longest, expected time.Duration
	during := ""
	for _, name := range slices.Sorted(maps.Keys(r.tally)) {
		t := r.tally[name]
		parts = append(parts, fmt.Sprintf("%s %d", name, t.times))
		if f, _ := find(name); f.outage {
			expected = max(expected, t.gap)
		} else if t.gap > longest {
			longest, during = t.gap, name
		}
	}
	a := r.audits
	audited := fmt.Sprintf("status       compared with GET and SET in %d of %d audits, %d with failing nodes; "+
		"%d steps followed\n", a.compared, a.all, a.failing, a.steps)
	if r.opt.Shards > 1 {
		audited += fmt.Sprintf("restores     equal at %d times inside moves, refused at %d\n",
			r.copies.compared, r.copies.refused)
	}
	return audited + fmt.Sprintf("faults       %s\nunavailable  %v at most with a quorum (%s), %v without\n",
		strings.Join(parts, ", "), longest.Round(time.Millisecond), during, expected.Round(time.Millisecond))
}
