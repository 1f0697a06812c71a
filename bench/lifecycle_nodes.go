package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/bench/server"
)

// member is a node of the lifecycle benchmark. Its ports and its directory stay the same across restarts.
type member struct {
	server.Server
	name, dir string
	ports     []int
}

func (m *member) dataDir() string { return filepath.Join(m.dir, "data") }

// snapshotReceived matches the log line of an incoming data snapshot. It requires a size of at least eight digits, to
// exclude the smaller metadata snapshots.
var snapshotReceived = regexp.MustCompile(`receiving a snapshot.*bytes\W+(\d{8,})`)

// snapshots returns the sizes of the snapshots of the data that the node has begun to receive.
func (m *member) snapshots() (sizes []float64, err error) {
	text, err := os.ReadFile(filepath.Join(m.dir, "output"))
	for _, match := range snapshotReceived.FindAllSubmatch(text, -1) {
		size, err := strconv.ParseFloat(string(match[1]), 64)
		if err != nil {
			return nil, err
		}
		sizes = append(sizes, size)
	}
	return sizes, err
}

// testCluster starts and stops the nodes of the lifecycle benchmark, and records their peak memory and disk use.
type testCluster struct {
	fleet      *server.Fleet
	peaks      *peaks
	waits      *waits // nil if the waits of requests are not measured
	directives []string
	running    []*member
	all        []*member
}

func (c *testCluster) newMember() (*member, error) {
	ports, err := c.fleet.Ports(2)
	if err != nil {
		return nil, err
	}
	dir, err := c.fleet.Dir()
	if err != nil {
		return nil, err
	}
	m := &member{name: fmt.Sprintf("node %d", len(c.all)+1), dir: dir, ports: ports}
	m.Addr = server.Local(ports[0])
	c.all = append(c.all, m)
	return m, nil
}

func (c *testCluster) addrs() (addrs []string) {
	for _, m := range c.running {
		addrs = append(addrs, m.Addr)
	}
	return addrs
}

// start starts a member, which joins the running members or bootstraps a cluster. It does not wait.
func (c *testCluster) start(m *member) (err error) {
	args := append([]string{"--port", strconv.Itoa(m.ports[0]), "--cluster-port", strconv.Itoa(m.ports[1]),
		"--dir", m.dataDir()}, c.directives...)
	if len(c.running) > 0 {
		args = append(args, "--join", strings.Join(c.addrs(), ","))
	}
	if m.Process, err = c.fleet.Start(m.dir, c.fleet.Foxtail, args...); err != nil {
		return err
	}
	c.peaks.watch(m.name, m.PID(), m.dataDir())
	if c.waits != nil {
		c.waits.watch(m)
	}
	c.running = append(c.running, m)
	return nil
}

func (c *testCluster) add() (*member, error) {
	m, err := c.newMember()
	if err != nil {
		return nil, err
	}
	return m, c.start(m)
}

func (c *testCluster) kill(m *member) error {
	c.peaks.forget(m.name)
	c.running = slices.DeleteFunc(c.running, func(other *member) bool { return other == m })
	return m.Kill()
}

// shutDown stops a member gracefully.
func (c *testCluster) shutDown(ctx context.Context, m *member) error {
	if err := syscall.Kill(m.PID(), syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-m.Done():
		return c.kill(m)
	case <-ctx.Done():
		return fmt.Errorf("waiting for %s to shut down: %w", m.name, context.Cause(ctx))
	}
}

// destroy kills all members and deletes their data.
func (c *testCluster) destroy() (err error) {
	for len(c.running) > 0 {
		err = errors.Join(err, c.kill(c.running[0]))
	}
	for _, m := range c.all {
		err = errors.Join(err, os.RemoveAll(m.dir))
	}
	return err
}

// await polls until the condition holds, a member exits, or the context ends.
func (c *testCluster) await(ctx context.Context, what string, holds func() bool) error {
	for began := time.Now(); !holds(); {
		for _, m := range c.running {
			select {
			case <-m.Done():
				return fmt.Errorf("waiting for %s: %s has exited", what, m.name)
			default:
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w", what, context.Cause(ctx))
		case <-time.After(min(2*time.Millisecond+time.Since(began)/100, 50*time.Millisecond)):
		}
	}
	return nil
}

// healthy waits until every running member is a voter that serves clients, and no other voter exists.
func (c *testCluster) healthy(ctx context.Context) error {
	return c.await(ctx, fmt.Sprintf("%d voters that serve clients", len(c.running)), func() bool {
		return !slices.ContainsFunc(c.running, func(m *member) bool {
			r := m.Raft(ctx)
			return !isServing(r) || r["role"] == "learner" || r["voters"] != strconv.Itoa(len(c.running))
		})
	})
}

// isServing reports whether a node serves clients, from the fields of its INFO raft.
func isServing(raft map[string]string) bool {
	return raft["serving_ready"] == "1" && raft["serving_reads"] == "ok"
}

// awaitApplied waits until a member has applied the entries that another member knows to be committed now.
func (c *testCluster) awaitApplied(ctx context.Context, m, other *member) error {
	committed, err := infoNumber(ctx, &other.Server, "raft", "raft_commit_index")
	if err != nil {
		return err
	}
	return c.await(ctx, m.name+" to catch up", func() bool {
		applied, err := infoNumber(ctx, &m.Server, "raft", "raft_applied_index")
		return err == nil && applied >= committed // an error is expected while the member loads
	})
}

// leader waits for a leader, and moves that member to the front of the running members.
func (c *testCluster) leader(ctx context.Context) (*member, error) {
	err := c.await(ctx, "a leader", func() bool {
		i := slices.IndexFunc(c.running, func(m *member) bool { return m.Raft(ctx)["role"] == "leader" })
		if i > 0 {
			c.running[0], c.running[i] = c.running[i], c.running[0]
		}
		return i >= 0
	})
	return c.running[0], err
}

// tool runs a subcommand of foxtail, and has its peak memory and the size of dir recorded.
func (c *testCluster) tool(ctx context.Context, dir string, args ...string) error {
	var out strings.Builder
	name, cmd := "foxtail "+args[0], exec.CommandContext(ctx, c.fleet.Foxtail, args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		return err
	}
	c.peaks.watch(name, cmd.Process.Pid, dir)
	defer c.peaks.forget(name)
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, errors.Join(err, context.Cause(ctx)), &out)
	}
	return nil
}

// logs returns the end of the log of each running member.
func (c *testCluster) logs() (logs string) {
	for _, m := range c.running {
		text, err := os.ReadFile(filepath.Join(m.dir, "output"))
		if err != nil {
			text = []byte(err.Error())
		}
		logs += fmt.Sprintf("--- %s, %s\n%s", m.name, m.Addr, text[max(0, len(text)-3000):])
	}
	return logs
}

// infoNumber returns a numeric field of INFO.
func infoNumber(ctx context.Context, node *server.Server, section, field string) (int64, error) {
	text, err := node.Ask(ctx, "INFO", section)
	if err != nil {
		return 0, err
	}
	return infoField(text, field)
}

// countedMemory returns the bytes that the node compares with maxmemory.
func countedMemory(ctx context.Context, node *server.Server) (int64, error) {
	text, err := node.Ask(ctx, "INFO", "memory")
	if err != nil {
		return 0, err
	}
	used, errUsed := infoField(text, "used_memory")
	exempt, errExempt := infoField(text, "mem_not_counted_for_evict")
	return used - exempt, errors.Join(errUsed, errExempt)
}

func infoField(text, field string) (int64, error) {
	_, rest, _ := strings.Cut(text, "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\r")
	return strconv.ParseInt(value, 10, 64)
}
