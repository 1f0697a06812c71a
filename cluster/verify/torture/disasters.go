package torture

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/sim"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/load"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// A disaster is a fault that removes acknowledged writes from a majority of the disks. The clients' history is checked
// before the disaster. New clients start after it, and all their writes must survive.

// startLoad starts the client workload. After each disaster, the workload uses a new seed.
func (r *run) startLoad() {
	r.load = load.Start(load.Options{Addrs: r.clientAddrs(), Seed: r.opt.Seed + r.lives, Rate: r.opt.Rate,
		Moves: r.opt.Shards > 1, Pages: r.opt.Dir, Searches: true, Jobs: jobRate, AtMostOnce: !r.returnsPops()})
}

// jobRate is the number of jobs per second in the workload's job queue.
const jobRate = 200

// returnsPops reports whether the nodes run with "pop-delivery at-least-once". The choice is independent of the other
// settings that the seed decides.
func (r *run) returnsPops() bool { return r.opt.Seed%7 < 5 }

// runDisaster stops and verifies the workload, runs the disaster, deletes all keys, and starts a new workload.
func (s *step) runDisaster(disaster func() error) error {
	if err := process.Within(process.ManyCommitsMax, "clients to do some of everything", func() error {
		if r := s.load.Report(); r.Transactions < 100 || r.Histories < 10 {
			return fmt.Errorf("%d transactions and %d histories", r.Transactions, r.Histories)
		}
		return nil
	}); err != nil {
		return err
	}

	s.load.Stop()
	s.idle = true
	if err := s.load.Verify(s.nodes[s.rng.IntN(len(s.nodes))].Addr()); err != nil {
		return err
	}
	report := s.load.Report()
	if bad := report.Bad(); bad != nil {
		return bad
	}
	fmt.Fprintf(s.opt.Out, "\nbefore a disaster:\n%v\n\n", report)

	if err := disaster(); err != nil {
		return err
	}
	if err := s.waitReady(); err != nil {
		return err
	}

	if err := s.nodes[0].WaitFor("FLUSHALL", func() error {
		_, err := process.Ask(s.nodes[0].Addr(), "FLUSHALL")
		return err
	}); err != nil {
		return err
	}

	s.lives++
	s.startLoad()
	s.idle = false
	s.load.Moved() // an earlier fault may have changed a clock
	return nil
}

// oldCopies copies all directories, one after the other, while clients write. Then all nodes are killed, and some or
// all start from their copies, in any order.
func oldCopies(s *step, _ int) error {
	order := s.rng.Perm(len(s.nodes))
	saved := func(i int) string { return s.nodes[i].Dir + ".copy" }
	for _, i := range order {
		n := s.nodes[i]
		if err := n.Pause(); err != nil {
			return err
		}
		if err := errors.Join(os.CopyFS(saved(i), os.DirFS(n.Dir)), n.Resume()); err != nil {
			return err
		}
		time.Sleep(s.ms(0, 1000)) // each copy is taken at a different time
	}

	// A minority keeps its current directories. The first factor makes at least half of the disasters spare no node.
	intact := s.rng.IntN(2) * s.rng.IntN(len(order)/2+1)
	s.note("of all but %d nodes", intact)
	return s.runDisaster(func() error {
		if err := each(order, func(i int) error { return s.nodes[i].Kill() }); err != nil {
			return err
		}

		s.rng.Shuffle(len(order), func(i, k int) { order[i], order[k] = order[k], order[i] })
		for k, i := range order {
			var err error
			n := s.nodes[i]
			if k < intact {
				err = os.RemoveAll(saved(i))
			} else if err = os.RemoveAll(n.Dir); err == nil {
				err = os.Rename(saved(i), n.Dir)
			}
			if err != nil {
				return err
			}
		}

		return each(order, func(i int) error {
			time.Sleep(s.ms(0, 800)) // stagger the starts, so that later nodes find a running cluster
			return s.nodes[i].Launch()
		})
	})
}

// recoverOne permanently destroys all nodes except node i, recovers that node, and lets new nodes join it.
func recoverOne(s *step, i int) error {
	n := s.nodes[i]
	return s.runDisaster(func() error {
		for k, other := range s.nodes {
			if k == i {
				continue
			}
			if err := errors.Join(other.Kill(), os.RemoveAll(other.Dir)); err != nil {
				return err
			}
		}
		if err := s.recover(n); err != nil {
			return err
		}
		for k := range s.nodes {
			if k != i {
				if err := s.nodes[k].Launch(); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// oldMember stops all nodes, recovers one node, and starts the others with their old directories. The old members must
// rejoin by themselves instead of forming a second cluster. The status of the first returning member is audited.
func oldMember(s *step, _ int) error {
	order := s.rng.Perm(len(s.nodes))
	survivor, returned, stopped := order[0], order[1], order[2:]
	s.note("node %d is recovered, node %d returns", survivor+1, returned+1)
	return s.runDisaster(func() error {
		if err := each(order[1:], func(i int) error { return s.nodes[i].Kill() }); err != nil {
			return err
		}
		if err := errors.Join(s.recover(s.nodes[survivor]), s.nodes[returned].Launch()); err != nil {
			return err
		}
		if err := s.nodes[returned].WaitFor("a reply", func() error {
			_, err := process.Ask(s.nodes[returned].Addr(), "RAFT", "STATUS")
			return err
		}); err != nil {
			return err
		}
		if err := s.audit(returned); err != nil {
			return err
		}
		return each(stopped, func(i int) error {
			s.nodes[i].Cleanup()
			return s.nodes[i].Launch()
		})
	})
}

func (s *step) recover(n *process.Node) error {
	if s.setup.mode == sim.Memory {
		return n.WaitFor("RAFT RECOVER", func() error {
			_, err := process.Ask(n.Addr(), "RAFT", "RECOVER")
			return err
		})
	}
	if err := n.Kill(); err != nil {
		return err
	}
	if out, err := exec.Command(s.opt.Exe, "recover", "--yes", n.Dir).CombinedOutput(); err != nil {
		return fmt.Errorf("foxtail recover %s: %w\n%s", n.Dir, err, out)
	}
	return errors.Join(n.Launch(), n.WaitReady())
}

// refill runs the command foxtail refill to start a node whose directory is damaged.
func (s *step) refill(n *process.Node) error {
	n.Verb = "refill"
	defer func() { n.Verb = "" }()
	return n.Launch()
}
