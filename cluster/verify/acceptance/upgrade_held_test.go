package acceptance

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/health"
)

// A cluster runs the current version at the feature level of the previous one, under load, through a snapshot, a killed
// leader, an added node and a backup. It then returns to the previous version with every write, and that version
// restores the backup.
func TestHeldLevelPermitsALateRollback(t *testing.T) {
	tier.Slow(t)
	previous := previousRelease()
	older := build(t, previous.commit)
	for shards := 1; shards <= 2; shards++ {
		t.Run(fmt.Sprint(shards, " shards"), func(t *testing.T) {
			h := &heldCluster{t: t, level: previous.level, shards: shards}
			h.rollBackLate(older, harness.Binary(t))
		})
	}
}

// heldCluster is a cluster with three nodes in each shard, whose environment holds the feature level. As in the manual,
// the variable is set before the upgrade, and stays during the rollback.
type heldCluster struct {
	t             *testing.T
	level, shards int
	nodes         []*harness.Node
}

func (h *heldCluster) rollBackLate(older, newer string) {
	t := h.t
	for i := range 3 * h.shards {
		h.add(older, 1+i/3)
	}
	for shard := range slices.Chunk(h.nodes, 3) {
		harness.Start(t, 0).Of(shard).WaitVoters(3)
	}
	first := h.nodes[0]
	writers, stop := writeWhileMoving(&harness.Cluster{Nodes: h.nodes})
	defer stop()

	h.restartAll(newer)
	first.WaitFor("the notice of the held level", func() error {
		r, err := judge(first)
		isHeld := func(f health.Trouble) bool { return f.Kind == "level-held" && len(f.Nodes) == len(h.nodes) }
		if err == nil && !slices.ContainsFunc(r.Troubles, isHeld) {
			err = fmt.Errorf("the status has %+v", r.Troubles)
		}
		return err
	})
	if h.shards > 1 {
		moveDB(t, first, h.shards)
	}
	for _, n := range h.nodes {
		do(t, n, "SET", "written at "+n.Name, "kept")
		do(t, n, "RAFT", "SNAPSHOT", "NOW")
	}
	leader := harness.Start(t, 0).Of(h.nodes[len(h.nodes)-3:]).Leader()
	leader.Kill()
	h.awaitWrites(h.nodes[(slices.Index(h.nodes, leader)+1)%len(h.nodes)])
	leader.Start()
	leader.WaitReady()
	written := h.nodes
	h.add(newer, h.shards)

	// The lists only grow, so the backup must contain what they have now.
	var beforeBackup [][]string
	for i := range writers {
		beforeBackup = append(beforeBackup, listOf(t, first, writers[i].key))
	}
	backup := filepath.Join(t.TempDir(), "backup")
	command(t, newer, "backup", "--from", first.Addr(), backup)

	h.restartAll(older)
	stop()
	restored := harness.NewNode(t, "restored node")
	restored.Exe = older
	command(t, older, "restore", backup, "--dir", restored.Dir)
	restored.Start()
	restored.WaitReady()

	for i := range writers {
		for _, n := range h.nodes {
			writers[i].check(t, n)
		}
		got, want := listOf(t, restored, writers[i].key), beforeBackup[i]
		if len(want) == 0 || len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
			t.Errorf("%s: the %d restored elements do not begin with the %d before the backup", writers[i].key,
				len(got), len(want))
		}
	}
	for _, reader := range []*harness.Node{first, restored} {
		for _, n := range written {
			if got := do(t, reader, "GET", "written at "+n.Name); got != "kept" {
				t.Errorf("%s has %q for the write at %s", reader.Name, got, n.Name)
			}
		}
	}
}

// add starts a new node of the given shard.
func (h *heldCluster) add(exe string, shard int) {
	n := harness.NewNode(h.t, fmt.Sprint("node ", len(h.nodes)+1), "--shard", strconv.Itoa(shard))
	n.Exe = exe
	start := n.Starter
	n.Starter = func(cmd *exec.Cmd) error {
		cmd.Env = append(cmd.Environ(), fmt.Sprint("FOXTAIL_FEATURE_LEVEL_MAX=", h.level))
		return start(cmd)
	}
	if len(h.nodes) > 0 {
		n.Join = h.nodes[0].Addr()
	}
	h.nodes = append(h.nodes, n)
	n.Start()
	n.WaitReady()
}

// restartAll restarts one node at a time with another program, and checks that the feature level stays.
func (h *heldCluster) restartAll(exe string) {
	for _, n := range h.nodes {
		if err := n.Stop(); err != nil {
			h.t.Fatalf("%s: %v", n.Name, err)
		}
		n.Exe = exe
		n.Start()
		h.awaitWrites(n)
		if err := uses(n, h.level); err != nil {
			h.t.Fatal(err)
		}
	}
}

// awaitWrites waits until a node serves the database of the writers, and one of them has made progress.
func (h *heldCluster) awaitWrites(n *harness.Node) {
	var first int64
	n.WaitFor("more writes", func() error {
		conn, err := harness.Dial(n.Addr())
		if err != nil {
			return err
		}
		defer conn.Close()
		if _, err := conn.Do("SELECT", movingDB); err != nil {
			return err
		}
		v, err := conn.Do("LLEN", "list0")
		if first == 0 {
			first = v.Int
		}
		if err == nil && v.Int <= first {
			err = fmt.Errorf("the length of the list is %v", v)
		}
		return err
	})
}

// listOf returns the elements of a list in movingDB.
func listOf(t *testing.T, n *harness.Node, key string) (elements []string) {
	for _, e := range inMovingDB(t, n, []string{"LRANGE", key, "0", "-1"}).Elems {
		elements = append(elements, e.Str)
	}
	return elements
}
