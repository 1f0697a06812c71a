package torture

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// damage flips a bit in a node's log. The node must report the damaged file by name, and must not serve its contents.
func damage(s *step, i int) error {
	n := s.nodes[i]
	if err := n.Kill(); err != nil {
		return err
	}
	name, at, err := s.flip(n)
	if err != nil {
		return err
	}
	s.note("byte %d of %s", at, name)
	return s.startDamaged(i, name)
}

// startDamaged starts a node, which must name its damaged file. The node stays in the cluster if foxtail check says
// that a start is enough. Otherwise the node must exit, and is refilled or replaced.
func (s *step) startDamaged(i int, name string) error {
	n := s.nodes[i]
	report, err := s.check(n)
	if err == nil {
		return fmt.Errorf("T2: foxtail check misses the damage of %s:\n%s", name, report)
	}
	before, err := n.Log()
	if err != nil {
		return err
	}

	if err := n.Launch(); err != nil {
		return err
	}
	if err := process.Until("the node to find the damage", func() error {
		if !n.Running() {
			return nil
		}
		_, err := process.Ask(n.Addr(), "EXISTS", "x")
		return err
	}); err != nil {
		return err
	}
	log, err := n.Log()
	if err != nil {
		return err
	}
	if said := log[len(before):]; !strings.Contains(said, name) {
		return fmt.Errorf("T2: %s does not name the damaged file %s:\n%s", n.Name, name, process.LogEnd(said))
	}
	if n.Running() != strings.Contains(report, "a start is enough") {
		return fmt.Errorf("T2: %s runs: %v, but foxtail check says:\n%s", n.Name, n.Running(), report)
	}

	if n.Running() {
		s.note("caught up")
		return nil
	}
	if n.Ended() == nil {
		return fmt.Errorf("T2: %s ended without an error", n.Name)
	}
	if s.rng.IntN(2) == 0 {
		s.note("refilled")
		return s.refill(n)
	}
	return s.joinAgain(i)
}

// flip flips one bit in a stopped node's log, and returns the file name and the byte offset. It tries bits until
// foxtail check reports damage, because many bits have no effect: parts of a segment are unused, and a damaged last
// append looks like an interrupted write.
func (s *step) flip(n *process.Node) (name string, at int, err error) {
	segments, err := filepath.Glob(filepath.Join(n.Dir, "wal-*.seg"))
	if err != nil {
		return "", 0, fmt.Errorf("%s: listing the log segments: %w", n.Dir, err)
	}
	if len(segments) == 0 {
		return "", 0, fmt.Errorf("%s has no log segment", n.Dir)
	}

	for range 100 {
		path := segments[s.rng.IntN(len(segments))]
		b, err := os.ReadFile(path)
		if err != nil {
			return "", 0, err
		}

		// The random shift favors the start of the segment, because the end may be unused.
		at := s.rng.IntN(max(len(b)>>s.rng.IntN(12), 1))
		bit := byte(1) << s.rng.IntN(8)
		b[at] ^= bit
		if err := os.WriteFile(path, b, 0o600); err != nil {
			return "", 0, err
		}
		if _, err := s.check(n); err != nil {
			return filepath.Base(path), at, nil
		}

		b[at] ^= bit
		if err := os.WriteFile(path, b, 0o600); err != nil {
			return "", 0, err
		}
	}
	return "", 0, fmt.Errorf("%s: foxtail check misses 100 flipped bits", n.Dir)
}

// check runs foxtail check on a stopped node's directory.
func (r *run) check(n *process.Node) (string, error) {
	out, err := exec.Command(r.opt.Exe, "check", n.Dir).CombinedOutput()
	return string(out), err
}

// shortLog cuts off or zeroes the end of a node's log.
func shortLog(s *step, i int) error {
	n := s.nodes[i]
	if err := n.Kill(); err != nil {
		return err
	}
	last, err := syncLog(n.Dir)
	if err != nil {
		return err
	}

	// A record may end in zeros, so the loss of fewer bytes could change nothing.
	const lostBytesMin = 512
	lost := max(s.rng.Int64N(last.Used)>>s.rng.IntN(8), lostBytesMin)
	name := filepath.Base(last.File)
	s.note("%d bytes of %s", lost, name)
	err = os.Truncate(last.File, last.Used-lost)
	if err == nil && s.rng.IntN(2) == 0 {
		s.note("zeroed")
		err = os.Truncate(last.File, last.Size)
	}
	if err != nil {
		return err
	}
	return s.startDamaged(i, name)
}

// syncLog opens and closes the log of a killed node, and returns its last segment. Without that step, no file would
// reveal the loss of unsynced writes, or of the last writes before a simulated power loss.
func syncLog(dir string) (last wal.SegmentReport, err error) {
	log, _, err := wal.Open(wal.OS, dir, wal.Options{})
	if err != nil {
		return last, err
	}
	if err := log.Close(); err != nil {
		return last, err
	}

	report, err := wal.Check(wal.OS, dir)
	if err != nil {
		return last, err
	}
	return report.Segments[len(report.Segments)-1], nil
}

// lostLog deletes all segments of a node's log, and keeps its other files.
func lostLog(s *step, i int) error {
	n := s.nodes[i]
	if err := n.Kill(); err != nil {
		return err
	}

	segments, err := filepath.Glob(filepath.Join(n.Dir, "wal-*"))
	for _, path := range segments {
		err = errors.Join(err, os.Remove(path))
	}
	if err != nil {
		return err
	}
	return n.Launch()
}

// lostSnapshots deletes or shortens the newest snapshot of the data on all running nodes, which must replace it.
func lostSnapshots(s *step, _ int) error {
	if err := snapshot(s, 0); err != nil {
		return err
	}
	for _, n := range s.nodes {
		info, err := newestSnapshot(n)
		switch {
		case err != nil:
		case s.rng.IntN(2) == 0:
			err = os.Remove(info.Path)
		default:
			err = os.Truncate(info.Path, info.FileBytes/2)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // The node may have just replaced the file.
			return err
		}
	}

	for _, n := range s.nodes {
		if err := process.Until(n.Name+" to replace its snapshot", func() error {
			_, err := newestSnapshot(n)
			return err
		}); err != nil {
			return fmt.Errorf("T2: %w", err)
		}
	}

	// A new file counts only once the log names it, and this request waits for that record.
	return snapshot(s, 0)
}

// newestSnapshot verifies and describes the newest snapshot of a node of the first shard.
func newestSnapshot(n *process.Node) (info wal.SnapInfo, err error) {
	paths, err := filepath.Glob(filepath.Join(n.Dir, "snap-00000001-*[0-9a-f]"))
	if len(paths) == 0 {
		return info, errors.Join(err, fs.ErrNotExist)
	}
	r, err := wal.OpenSnapFile(wal.OS, paths[len(paths)-1])
	if err != nil {
		return info, err
	}
	defer r.Close()

	_, err = io.Copy(io.Discard, r)
	return r.Info(), err
}
