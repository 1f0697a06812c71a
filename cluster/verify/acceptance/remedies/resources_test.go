package remedies

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/obedient"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(remedyCase{
	kind: "files-gone", name: "moved directory", actions: []health.Action{health.RestoreDirectory},
	run: func(t *testing.T, s *scene) {
		n := s.startCluster(1).Nodes[0]
		mustPrepare(t, os.Rename(n.Dir, n.Dir+".moved"))
		do(t, n, "RAFT", "SNAPSHOT", "NOW") // The snapshot recreates the directory.
		s.Perform(s.step(health.RestoreDirectory, ""), func() { putDirectoryBack(t, n) })
		s.expectEnd()
		s.write(n)
		restartGracefully(t, n)
		s.expectData(n)
	},
}, remedyCase{
	kind: "files-gone", name: "one of three", actions: []health.Action{health.RejoinNode, health.StartNode},
	run: func(t *testing.T, s *scene) {
		first := s.startCluster(3).Nodes[0]
		deleteLogFiles(t, first)
		start := s.step(health.StartNode, "Then start")
		stop := s.step(health.RejoinNode, "permanently lost")
		mustPrepare(t, os.Rename(first.Dir, first.Dir+".remains"))
		s.Run(stop)
		mustPrepare(t, first.WaitExit())
		s.Start(start)
		s.expectData(first)
		s.expectEnd()
	},
}, remedyCase{
	// A restore would replace a cluster that only lacks a stopped voter, and a restart would leave one voter.
	kind: "files-gone", name: "beside a stopped voter", actions: []health.Action{health.RestoreDirectory},
	beside: []string{"node-down"},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(3)
		moved, stopped := c.Nodes[0], c.Nodes[1]
		stopped.Kill()
		s.write(s.Asked)
		mustPrepare(t, os.Rename(moved.Dir, moved.Dir+".moved"))
		s.expectSteps(1)
		s.Perform(s.step(health.RestoreDirectory, ""), func() { putDirectoryBack(t, moved) })
		s.expectEnd("node-down")
	},
}, remedyCase{
	kind: "files-gone", name: "only node", actions: []health.Action{health.Backup, health.Restore},
	run: func(t *testing.T, s *scene) { restoreAfterLostFiles(t, s, 1) },
}, remedyCase{
	kind: "files-gone", name: "encrypted archive", actions: []health.Action{health.Backup, health.Restore},
	run: func(t *testing.T, s *scene) {
		key := newArchiveKey(t)
		s.Env = []string{"KEY_FILE=" + key}
		restoreAfterLostFiles(t, s, 1, "--archive", t.TempDir(), "--archive-key-file", key)
	},
}, remedyCase{
	kind: "files-gone", name: "two of three", actions: []health.Action{health.Backup, health.Restore},
	run: func(t *testing.T, s *scene) { restoreAfterLostFiles(t, s, 3) },
}, remedyCase{
	kind: "state-differs", name: "refill", actions: []health.Action{health.RefillNode},
	run: func(t *testing.T, s *scene) {
		n := s.makeFollowerDiverge(func(*harness.Node) {})
		s.Start(s.step(health.RefillNode, ""))
		s.expectEnd()
		s.expectData(n)
	},
}, remedyCase{
	kind: "state-differs", name: "control socket", actions: []health.Action{health.StartNode, health.RefillNode},
	run: func(t *testing.T, s *scene) {
		dir, err := os.MkdirTemp("", "control") // The path of t.TempDir can be too long for a socket.
		mustPrepare(t, err)
		t.Cleanup(func() { mustPrepare(t, os.RemoveAll(dir)) })
		socket := filepath.Join(dir, "s")
		n := s.makeFollowerDiverge(func(n *harness.Node) {
			n.Args = append(slices.Clone(n.Args), "--control-socket", socket, "--await-refill", "yes")
		})

		s.Start(s.step(health.StartNode, ""))
		within(t, s.WaitMax, "the control socket", func() error {
			_, err := os.Stat(socket)
			return err
		})
		s.follow(health.RefillNode, "")
		s.expectEnd()
		s.expectData(n)
	},
}, remedyCase{
	kind: "disk-full", name: "other files", actions: []health.Action{health.FreeDisk},
	run: func(t *testing.T, s *scene) {
		n, ballast := nodeBesideBallast(t, 12)
		s.startPrepared(n)
		within(t, s.WaitMax, "a full disk", func() error {
			v, err := harness.Ask(n.Addr(), "SET", "filler", diskFiller)
			if client.ReplyError(v.Str).Code() != "NOSPACE" {
				return errors.Join(errors.New("the write is not refused"), err)
			}
			return nil
		})
		s.deleteBallast(ballast)
		s.expectEnd()
		s.write(n)
	},
}, remedyCase{
	kind: "disk-full", name: "quota of a standby", actions: []health.Action{health.FreeDisk},
	beside: []string{"standby-behind"},
	run: func(t *testing.T, s *scene) {
		first := s.startCluster(1).Nodes[0]
		standby := harness.NewNode(t, "standby", "--site", "west", "--dir-quota", "8mb")
		standby.Dir = filepath.Join(mountSmallDisk(t, 512), "data")
		standby.Join = first.Addr()
		standby.Start()
		s.expectData(standby)
		s.writeUntilReadsFail()
		within(t, s.WaitMax, "the standby to count the entries that it lacks", func() error {
			if v, err := harness.Ask(first.Addr(), "RAFT", "STATUS"); !strings.Contains(fmt.Sprint(v), "unit=entries") {
				return errors.Join(errors.New("no node reports missing entries"), err)
			}
			return nil
		})
		if r, err := s.Status(); err != nil || len(r.OfKind("in-progress")) > 0 {
			t.Errorf("a node with a full disk replays nothing: %+v, %v", r.Troubles, err)
		}
		s.Perform(s.step(health.FreeDisk, "dir-quota"), func() { do(t, standby, "CONFIG", "SET", "dir-quota", "1gb") })
		s.expectEnd()
		s.expectData(standby)
	},
}, remedyCase{
	kind: "disk-full", name: "one of three", actions: []health.Action{health.FreeDisk},
	run: func(t *testing.T, s *scene) {
		full, ballast := nodeBesideBallast(t, 12)
		c := s.startCluster(1)
		c.Add()
		full.Join = s.Asked.Addr()
		full.Start()
		c.WaitVoters(3)
		s.writeUntilReadsFail()
		s.deleteBallast(ballast)
		s.expectEnd()
		s.expectData(full)
	},
}, remedyCase{
	kind: "disk-nearly-full", name: "two nodes on one disk", actions: []health.Action{health.FreeDisk},
	run: func(t *testing.T, s *scene) {
		first, ballast := nodeBesideBallast(t, 120)
		s.startPrepared(first)
		second := harness.NewNode(t, "second")
		second.Dir = first.Dir + "2"
		second.Join = first.Addr()
		second.Start()
		s.awaitNodesInFinding(2)
		s.deleteBallast(ballast)
		s.expectEnd()
	},
}, remedyCase{
	kind: "disk-stalled", name: "only node", actions: []health.Action{health.CheckDisk},
	run: func(t *testing.T, s *scene) {
		n := harness.NewNode(t, "node")
		n.AllowStall()
		s.startPrepared(n)
		mustPrepare(t, n.Stall())
		conn, err := harness.Dial(n.Addr())
		mustPrepare(t, err)
		defer conn.Close()
		mustPrepare(t, conn.Send("SET", "stalled", "1"))
		s.Perform(s.step(health.CheckDisk, ""), func() { mustPrepare(t, n.EndStall()) })
		s.expectEnd()
	},
}, remedyCase{
	kind: "disk-stalled", name: "one of three", actions: []health.Action{health.CheckDisk},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1)
		c.Add()
		stalled := harness.NewNode(t, "stalled")
		stalled.AllowStall()
		stalled.Join = s.Asked.Addr()
		stalled.Start()
		c.WaitVoters(3)
		mustPrepare(t, stalled.Stall())
		s.write(s.Asked)
		s.Perform(s.step(health.CheckDisk, ""), func() { mustPrepare(t, stalled.EndStall()) })
		s.expectEnd()
		s.expectData(stalled)
	},
}, remedyCase{
	kind: "disk-slow", name: "only node",
	run: func(t *testing.T, s *scene) {
		n := s.startCluster(1, "--debug-sync-delay", "120000").Nodes[0]
		s.Await("a slow disk under writes", func(r *obedient.Report) error {
			s.write(n)
			if len(r.OfKind("disk-slow")) == 0 {
				return errors.New("the finding is absent")
			}
			return hasOnly(r, alwaysPossible)
		})
		s.wasSeen = true // The finding ends soon after the last write, so seen could miss it.
		restartGracefully(t, n, "--debug-sync-delay", "0")
		s.expectEnd()
	},
}, remedyCase{
	kind: "snapshot-failed", name: "RDB files", actions: []health.Action{health.FreeDisk, health.Snapshot},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1)
		c.Add()
		for _, n := range c.Nodes {
			mustPrepare(t, os.Mkdir(filepath.Join(n.Dir, "dump.rdb"), 0o700))
			do(t, n, "BGSAVE")
		}
		s.awaitNodesInFinding(2)
		s.Perform(s.step(health.FreeDisk, "dbfilename"), func() {
			for _, n := range c.Nodes {
				mustPrepare(t, os.Remove(filepath.Join(n.Dir, "dump.rdb")))
			}
		})
		s.follow(health.Snapshot, "")
		s.awaitNodesInFinding(1)
		s.follow(health.Snapshot, "")
		s.expectEnd()
	},
}, remedyCase{
	kind: "snapshot-failed", name: "quota", actions: []health.Action{health.FreeDisk, health.Snapshot},
	beside: []string{"disk-nearly-full"},
	run: func(t *testing.T, s *scene) {
		n := s.startCluster(1, "--dir-quota", "12mb").Nodes[0]
		do(t, n, "SETRANGE", "large", "16000000", "x")
		if _, err := harness.Ask(n.Addr(), "RAFT", "SNAPSHOT", "NOW"); err == nil {
			t.Fatal("a snapshot has exceeded the quota")
		}
		s.Perform(s.step(health.FreeDisk, "dir-quota"), func() { do(t, n, "CONFIG", "SET", "dir-quota", "1gb") })
		s.follow(health.Snapshot, "")
		s.expectEnd()
	},
}, remedyCase{
	kind: "clients-nearly-full", name: "two nodes", actions: []health.Action{health.FixConfig},
	run: func(t *testing.T, s *scene) {
		c := s.startCluster(1, "--maxclients", "50")
		c.Add("--maxclients", "50")
		for _, n := range c.Nodes {
			for range 45 {
				conn, err := harness.Dial(n.Addr())
				mustPrepare(t, err)
				t.Cleanup(func() { conn.Close() })
			}
		}
		for _, left := range []int{2, 1} {
			s.awaitNodesInFinding(left)
			s.follow(health.FixConfig, "Raise the limit")
		}
		s.expectEnd()
	},
})

// awaitNodesInFinding waits until one finding of the case's kind covers the given number of nodes.
func (s *scene) awaitNodesInFinding(want int) {
	s.t.Helper()
	s.Await(fmt.Sprint("one finding for ", want, " nodes"), func(r *obedient.Report) error {
		if found := r.OfKind(s.ofCase.kind); len(found) != 1 || len(found[0].Nodes) != want {
			return errors.New("the findings differ")
		}
		return nil
	})
}

// deleteLogFiles deletes the log of a running node. The other files stay, because the node may be writing them.
func deleteLogFiles(t *testing.T, n *harness.Node) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(n.Dir, "wal-*.seg"))
	mustPrepare(t, err)
	for _, segment := range segments {
		mustPrepare(t, os.Remove(segment))
	}
}

// restoreAfterLostFiles deletes the logs of a majority of the nodes, and follows the advice to save and restore the
// data. Each of those nodes lacks a write that the next one has.
func restoreAfterLostFiles(t *testing.T, s *scene, nodes int, args ...string) {
	c := s.startCluster(nodes, args...)
	for i, n := range c.Nodes[:nodes/2+1] {
		s.write(s.Asked)
		deleteLogFiles(t, n)
		s.awaitNodesInFinding(i + 1)
	}

	restored := filepath.Join(t.TempDir(), "restored")
	s.Env = append(s.Env, "BACKUP_DIR="+t.TempDir(), "NEW_DIR="+restored)
	s.follow(health.Backup, "")
	restore := s.step(health.Restore, "")
	for _, n := range c.Nodes {
		n.Kill()
	}
	s.Run(restore)
	for i, n := range c.Nodes {
		n.Dir = restored
		if i > 0 {
			n.Dir = t.TempDir()
		}
		n.Start()
	}
	c.WaitVoters(nodes)
	s.expectEnd()
}

// makeFollowerDiverge changes an acknowledged write in the log of a follower, as if the follower had applied the write
// wrongly. It returns that node once the consistency check has stopped it. prepare runs before the node's last start.
func (s *scene) makeFollowerDiverge(prepare func(*harness.Node)) *harness.Node {
	t := s.t
	c := s.startCluster(3, "--state-check-period", "1")
	n := c.Followers()[0]
	s.Asked = c.Leader()
	s.expectData(n)
	n.Kill()
	falsifyLogEntry(t, n, s.written[0], strings.ToUpper(s.written[0]))
	prepare(n)
	n.Launch()
	within(t, s.WaitMax, "the consistency check", func() error {
		_, err := harness.Ask(s.Asked.Addr(), "INCR", "load") // The check runs only while there are writes.
		if n.Running() {
			return errors.Join(errors.New("the node still runs"), err)
		}
		return nil
	})
	return n
}

// falsifyLogEntry replaces a text in the log of a stopped node with another text of the same length.
func falsifyLogEntry(t *testing.T, n *harness.Node, from, to string) {
	t.Helper()
	log, _, err := wal.Open(wal.OS, n.Dir, wal.Options{})
	mustPrepare(t, err)
	defer func() { mustPrepare(t, log.Close()) }()
	storage := log.Storage(1)
	first, firstErr := storage.FirstIndex()
	last, lastErr := storage.LastIndex()
	entries, err := storage.Entries(first, last+1, 1<<30)
	mustPrepare(t, firstErr, lastErr, err)

	for i, entry := range entries {
		if bytes.Contains(entry.GetData(), []byte(from)) {
			entry.Data = bytes.ReplaceAll(entry.GetData(), []byte(from), []byte(to))
			mustPrepare(t, log.Append([]wal.Update{{Group: 1, Entries: slices.Clone(entries[i:])}}))
			return
		}
	}
	t.Fatalf("no entry has %q", from)
}

// nodeBesideBallast prepares a node on a disk that a directory of other files fills, except for the given space.
func nodeBesideBallast(t *testing.T, freeMegabytes int) (n *harness.Node, ballast string) {
	const diskMegabytes = 192
	disk := mountSmallDisk(t, diskMegabytes)
	ballast = filepath.Join(disk, "ballast")
	mustPrepare(t, os.Mkdir(ballast, 0o700),
		os.WriteFile(filepath.Join(ballast, "file"), make([]byte, (diskMegabytes-freeMegabytes)<<20), 0o600))
	n = harness.NewNode(t, "node")
	n.Dir = filepath.Join(disk, "data")
	return n, ballast
}

// deleteBallast follows the advice to free space, whose command must show the directory that fills the disk.
func (s *scene) deleteBallast(ballast string) {
	s.t.Helper()
	if out := s.follow(health.FreeDisk, ""); !strings.Contains(out, ballast) {
		s.t.Errorf("the command does not show %s:\n%s", ballast, out)
	}
	mustPrepare(s.t, os.RemoveAll(ballast))
}

var diskFiller = strings.Repeat("x", 512<<10)

// writeUntilReadsFail writes at the asked node until another node has used up the reserve of its log.
func (s *scene) writeUntilReadsFail() {
	s.t.Helper()
	s.Await("failing reads", func(r *obedient.Report) error {
		for range 4 {
			do(s.t, s.Asked, "SET", "filler", diskFiller)
		}
		if len(r.OfKind("disk-full")) == 0 ||
			!slices.ContainsFunc(r.Outages, func(o obedient.Outage) bool { return o.Reads != "" }) {
			return errors.New("reads succeed")
		}
		return nil
	})
	s.write(s.Asked)
}

// putDirectoryBack undoes the move of a running node's directory. The node recreates that directory whenever it writes
// a file other than its log.
func putDirectoryBack(t *testing.T, n *harness.Node) {
	t.Helper()
	old := n.Dir + ".moved"
	created, err := filepath.Glob(filepath.Join(n.Dir, "*"))
	mustPrepare(t, err)
	for _, path := range created {
		mustPrepare(t, os.Rename(path, filepath.Join(old, filepath.Base(path))))
	}
	mustPrepare(t, syscall.Rename(old, n.Dir)) // Unlike os.Rename, this call replaces an empty directory.
}
