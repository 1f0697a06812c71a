// Package demo runs a cluster of child processes on this machine, to try it out.
package demo

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/resp/access"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/launch"
)

const usage = "foxtail demo runs a cluster on this machine until Ctrl-C, and prints commands to try.\n\n"

// Command runs `foxtail demo` until it is interrupted and returns the exit code.
func Command(args []string) int {
	flags := flag.NewFlagSet("foxtail demo", flag.ContinueOnError)
	nodes := flags.Int("nodes", 3, "number of nodes")
	shards := flags.Int("shards", 1, "number of shards, among which the nodes are divided evenly")
	port := flags.Int("port", 7001, "client port of the first node; the other nodes use the next ports. "+
		"Each node also uses its port + 1000 for the console, + 2000 for the HTTP API, and + 10000 for other nodes")
	dir := flags.String("dir", "",
		"directory for the data of the nodes (default: a temporary directory, removed on exit)")
	if _, code := access.Arguments(flags, usage, args, func(words int) bool { return words == 0 }); code >= 0 {
		return code
	}
	if *nodes < 1 || *nodes > 9 || *shards < 1 || *nodes%*shards != 0 || *port < 1 || *port+*nodes > 55535 {
		fmt.Fprintln(os.Stderr, "foxtail demo: --nodes must be 1 to 9 and a multiple of --shards, "+
			"and every port + 10000 must be at most 65535")
		return access.ExitUsage
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	exe, err := os.Executable()
	if err == nil {
		err = Run(ctx, os.Stdout, exe, *nodes, *shards, *port, *dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "foxtail demo:", err)
		return 1
	}
	return 0
}

// Run starts nodes on consecutive ports from port, all run by the program exe,
// says on out how to talk to them, and stops them when ctx ends. dir is where
// they keep their data; empty: in a temporary directory that is removed at the
// end.
func Run(ctx context.Context, out io.Writer, exe string, nodes, shards, port int, dir string) (err error) {
	if dir == "" {
		if dir, err = os.MkdirTemp("", "foxtail-demo-"); err != nil {
			return err
		}
		defer os.RemoveAll(dir)
	}
	began := time.Now()
	c := &cluster{exe: exe, dir: dir, perShard: nodes / shards, ended: make(chan *child)}
	defer func() { err = errors.Join(err, c.stop()) }()
	for i := range nodes {
		if err := c.start(port + i); err != nil {
			return err
		}
	}
	if err := c.waitForMembers(ctx); err != nil {
		return err
	}
	fmt.Fprintf(out, "%d nodes in %s, data in %s\n\n", nodes, time.Since(began).Round(10*time.Millisecond), dir)
	for i, n := range c.nodes {
		of := ""
		if shards > 1 {
			of = fmt.Sprintf(" of shard %d", c.shard(i))
		}
		fmt.Fprintf(out, "  node %d%s  redis-cli -p %d   (pid %d)%s\n", i+1, of, n.port, n.cmd.Process.Pid, n.page())
	}
	fmt.Fprintf(out, "\nAny node takes any command. Try:\n  redis-cli -p %d SET greeting hello\n  redis-cli -p %d GET greeting\n  redis-cli -p %d RAFT SERVER LIST\n", port, port+nodes-1, port)
	if at := c.nodes[nodes-1].restPort; at != 0 {
		url := fmt.Sprintf("http://127.0.0.1:%d/kv/fox", at)
		fmt.Fprintf(out, "  curl -X PUT -d quick %s && curl %s\n", url, url)
	}
	fmt.Fprintf(out, "  %s status %s\n", launch.Quote(exe), c.nodes[nodes-1].addr())
	if shards > 1 {
		fmt.Fprintf(out, "  redis-cli -p %d FOXTAIL MOVE DB 0 TO 2    (stays available)\n  redis-cli -p %d FOXTAIL "+
			"BALANCE CUT    (partitions database 0 by hash slot)\n  redis-cli -p %d FOXTAIL SHARDS\n", port, port, port)
	}
	if c.perShard > 2 {
		fmt.Fprintf(out, "  kill -9 %d    (tolerates one failure; no acknowledged write is lost)\n",
			c.nodes[0].cmd.Process.Pid)
	}
	if page := c.nodes[nodes-1].page(); page != "" {
		fmt.Fprintf(out, "\nWatch the cluster in a browser:\n%s\n", page[1:])
	}
	fmt.Fprintln(out, "\nCtrl-C stops them all.")
	for {
		select {
		case <-ctx.Done():
			fmt.Fprintln(out)
			return nil
		case n := <-c.ended:
			fmt.Fprintf(out, "\nThe node at port %d has stopped: %v. To start it again:\n  %s\n",
				n.port, n.cmd.ProcessState, n.line())
		}
	}
}

// cluster is the demo's processes.
type cluster struct {
	exe, dir string
	perShard int // nodes
	nodes    []*child
	ended    chan *child
	stopping sync.WaitGroup // until every process has ended
}

type child struct {
	cmd      *exec.Cmd
	port     int
	httpPort int // 0: its port was taken
	restPort int // the same
}

// page says where the node shows the cluster.
func (n *child) page() string {
	if n.httpPort == 0 {
		return ""
	}
	return fmt.Sprintf("   http://127.0.0.1:%d/", n.httpPort)
}

// line returns the node's command for a shell.
func (n *child) line() string {
	var words []string
	for _, arg := range n.cmd.Args {
		words = append(words, launch.Quote(arg))
	}
	return strings.Join(words, " ")
}

func (n *child) addr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(n.port)) }

// What is added to a node's port for its http-port and its rest-port.
const (
	httpOffset = 1000
	restOffset = 2000
)

// ifFree returns a port, or 0 if it is taken.
func ifFree(port int) int {
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil {
		return 0
	}
	l.Close()
	return port
}

func (c *cluster) shard(node int) int { return node/c.perShard + 1 }

// start starts the next node. What is at its port already would be taken for it.
func (c *cluster) start(port int) error {
	n := &child{port: port}
	l, err := net.Listen("tcp", n.addr())
	if err != nil {
		return fmt.Errorf("%w (is another demo running? Use --port N to choose other ports)", err)
	}
	l.Close()
	args := []string{"--port", strconv.Itoa(port), "--dir", filepath.Join(c.dir, strconv.Itoa(len(c.nodes)+1)), "--loglevel", "warning"}
	n.httpPort, n.restPort = ifFree(port+httpOffset), ifFree(port+restOffset)
	args = append(args, "--http-port", strconv.Itoa(n.httpPort), "--rest-port", strconv.Itoa(n.restPort))
	if i := len(c.nodes); i > 0 {
		args = append(args, "--join", c.nodes[0].addr())
		if shard := c.shard(i); shard > 1 {
			args = append(args, "--shard", strconv.Itoa(shard))
		}
	}
	n.cmd = exec.Command(c.exe, args...)
	n.cmd.Stderr = os.Stderr
	if err := n.cmd.Start(); err != nil {
		return err
	}
	c.nodes = append(c.nodes, n)
	c.stopping.Go(func() {
		_ = n.cmd.Wait() // its ProcessState says how it ended
		c.ended <- n
	})
	return nil
}

// waitForMembers returns when every node knows a leader, and each shard has its voters: an odd number.
func (c *cluster) waitForMembers(ctx context.Context) error {
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for _, n := range c.nodes {
		for !isMember(n.addr(), c.perShard-(c.perShard+1)%2) {
			select {
			case <-ctx.Done():
				return errors.New("interrupted while starting")
			case dead := <-c.ended:
				return fmt.Errorf("the node at port %d has stopped: %v", dead.port, dead.cmd.ProcessState)
			case <-poll.C:
			}
		}
	}
	return nil
}

func isMember(addr string, voters int) bool {
	v, err := client.Ask(context.Background(), addr, nil, []string{"INFO", "raft"})
	return err == nil && strings.Contains(v.Str, fmt.Sprintf("raft_voters:%d\r\n", voters)) && !strings.Contains(v.Str, "raft_leader:\r\n")
}

// stop asks the processes to stop, and insists if they don't.
func (c *cluster) stop() error {
	var errs []error
	for _, n := range c.nodes {
		if err := n.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
			errs = append(errs, err)
		}
	}
	kill := time.AfterFunc(5*time.Second, func() {
		for _, n := range c.nodes {
			_ = n.cmd.Process.Kill() // it may have ended
		}
	})
	defer kill.Stop()
	go func() {
		c.stopping.Wait()
		close(c.ended)
	}()
	for range c.ended {
	}
	return errors.Join(errs...)
}
