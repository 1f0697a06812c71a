package torture

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/internal/audit"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// noQuota is a value of dir-quota that is never reached. A node must start with a quota, so that a fault can lower it.
const noQuota = "1000gb"

// fill simulates a nearly full disk by setting the node's dir-quota just above its current usage.
func (s *step) fill(i int) error {
	used := int64(0)
	err := filepath.WalkDir(s.nodes[i].Dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was removed meanwhile
		}
		if err == nil {
			used += info.Size()
		}
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	err = s.set(i, []string{"CONFIG", "SET", "dir-quota"}, fmt.Sprint(used+int64(s.rng.IntN(64<<10))), noQuota)
	// set has just registered the repair that lifts the quota. The audit runs that repair if the status advises freeing
	// disk space.
	s.remedies[remedyAt{audit.FreeDisk, i}] = s.repairs[len(s.repairs)-1]
	return err
}

func stallDisk(s *step, i int) error {
	s.repair(s.nodes[i].EndStall)
	return s.nodes[i].Stall()
}

const ballastTime = 2 * time.Second

// ballast writes big values, until the space that the log has reserved runs out.
func (s *step) ballast() error {
	conn, err := process.Dial(s.nodes[s.rng.IntN(len(s.nodes))].Addr())
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.Timeout = ballastTime
	value := strings.Repeat("x", 256<<10)
	for until := time.Now().Add(ballastTime); time.Now().Before(until); {
		v, err := conn.Do("SET", "ballast", value)
		switch {
		case err != nil && !errors.Is(err, os.ErrDeadlineExceeded) && !process.IsClosed(err):
			return err
		case err != nil || v.IsError():
			return nil // the disk is full, or there is no leader
		}
	}
	return nil
}

func diskFull(s *step, i int) error { return errors.Join(s.fill(i), s.ballast()) }

func disksFull(s *step, _ int) error {
	for i := range s.nodes {
		if err := s.fill(i); err != nil {
			return err
		}
	}
	return s.ballast()
}

// joinAgain starts a stopped node as a new member, without its data.
func (s *step) joinAgain(i int) error {
	if err := os.RemoveAll(s.nodes[i].Dir); err != nil {
		return err
	}
	return s.nodes[i].Launch()
}

func wipe(s *step, i int) error {
	if err := s.nodes[i].Kill(); err != nil {
		return err
	}
	return s.joinAgain(i)
}

func wipeMinority(s *step, _ int) error {
	nodes := s.rng.Perm(len(s.nodes))[:(len(s.nodes)-1)/2]
	s.note("nodes %s", numbers(nodes))
	if err := each(nodes, func(i int) error { return s.nodes[i].Kill() }); err != nil {
		return err
	}
	return each(nodes, s.joinAgain)
}

// oldCopy restores a node's directory from an earlier copy. The node does not know which entries it has lost, and may
// vote for a candidate that lacks them. All other nodes must therefore have those entries before the restore.
func oldCopy(s *step, i int) error {
	n := s.nodes[i]
	saved := n.Dir + ".copy"
	if err := n.Kill(); err != nil {
		return err
	}
	if err := os.CopyFS(saved, os.DirFS(n.Dir)); err != nil {
		return err
	}
	if err := errors.Join(n.Launch(), n.WaitReady()); err != nil {
		return err
	}

	age := s.ms(0, 3000)
	s.note("%v old", age)
	time.Sleep(age) // the copy becomes outdated meanwhile

	if err := n.Kill(); err != nil {
		return err
	}
	for _, other := range s.nodes {
		if other != n {
			if err := other.WaitReady(); err != nil { // its linearizable read proves that the node has caught up
				return err
			}
		}
	}

	if err := errors.Join(os.RemoveAll(n.Dir), os.Rename(saved, n.Dir)); err != nil {
		return err
	}
	return n.Launch()
}

// remove takes node i out of the cluster, and lets it join again as a new node.
func remove(s *step, i int) error {
	other := s.nodes[(i+1)%len(s.nodes)]
	members, err := other.Members()
	if err != nil {
		return err
	}

	for _, m := range members {
		if m.Addr == s.nodes[i].Addr() {
			_, err = process.Ask(other.Addr(), "RAFT", "SERVER", "REMOVE", m.ID)
		}
	}
	if unlessBusy(err) != nil {
		return err
	}

	// After -UNCERTAIN the removal continues.
	if err := process.Until("the removal", func() error {
		members, err := other.Members()
		if err == nil && len(members) != len(s.nodes)-1 {
			err = fmt.Errorf("%d members", len(members))
		}
		return err
	}); err != nil {
		return err
	}

	if s.nodes[i].Running() {
		return wipe(s, i)
	}
	return s.joinAgain(i)
}
