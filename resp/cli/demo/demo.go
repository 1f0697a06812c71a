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

	"github.com/laurocaetano/foxtail/resp/cli/access"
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

	isValidSize := *nodes >= 1 && *nodes <= 9
	dividesEvenly := *shards >= 1 && *nodes%*shards == 0
	portsFit := *port >= 1 && *port+*nodes <= 55535
	if !isValidSize || !dividesEvenly || !portsFit {
		fmt.Fprintln(os.Stderr, "foxtail demo: --nodes must be 1 to 9 and a multiple of --shards, "+
			"and every port + 10000 must be at most 65535")
		return access.ExitUsage
	}

	// Nodes survive the SIGHUP of a closed terminal, so this process must stop them, unless it runs under nohup.
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // A reader such as tee ends with the terminal.
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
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

// Run starts a demo cluster from the executable exe, on consecutive ports beginning at port. It prints instructions to
// out, and stops the nodes when ctx ends. The nodes store their data in dir. If dir is empty, Run uses a temporary
// directory and removes it at the end.
func Run(ctx context.Context, out io.Writer, exe string, nodes, shards, port int, dir string) (err error) {
	if dir == "" {
		if dir, err = os.MkdirTemp("", "foxtail-demo-"); err != nil {
			return err
		}
		defer os.RemoveAll(dir)
	}
	// The scripts that restart the nodes must work in any directory.
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}

	began := time.Now()
	c := &cluster{exe: exe, dir: dir, perShard: nodes / shards, ended: make(chan *child)}
	defer func() { err = errors.Join(err, c.stop()) }()
	for i := range nodes {
		if err := c.start(port + i); err != nil {
			return err
		}
	}
	if err := c.waitUntilReady(ctx); err != nil {
		return err
	}

	// The client's first write precedes the banner, because the user may kill a node as soon as its pid is printed.
	var app *application
	if c.perShard > 2 { // a smaller shard tolerates no failure
		if app, err = c.startApplication(ctx); err != nil {
			return err
		}
		defer app.db.Close()
	}

	fmt.Fprintf(out, "The cluster started in %s, with its data in %s\n\n",
		time.Since(began).Round(10*time.Millisecond), dir)
	c.printNodes(out)
	c.printCommands(out)
	if app != nil {
		app.printFirstWrite(out)
	}
	fmt.Fprintln(out, "\nCtrl-C stops the demo and its nodes. Stop a node that you have restarted in its own terminal.")
	for {
		select {
		case <-ctx.Done():
			fmt.Fprintln(out)
			return nil
		case n := <-c.ended:
			if ctx.Err() != nil {
				continue // a terminal sends Ctrl-C to the nodes too
			}
			fmt.Fprintf(out, "\nThe node at port %d has stopped: %v. To start it again:\n  sh %s\n",
				n.port, n.cmd.ProcessState, launch.Quote(n.script))
			if app != nil {
				app.reportFailover(ctx, out)
			}
		}
	}
}

// cluster is the demo's processes.
type cluster struct {
	exe, dir string
	perShard int // number of nodes in each shard
	nodes    []*child
	ended    chan *child
	stopping sync.WaitGroup // until every process has ended
}

// child is a node. The demo names a node by its port, because node IDs depend on the order in which the nodes join.
type child struct {
	cmd      *exec.Cmd
	script   string // the file with the command that starts the node
	port     int
	httpPort int // the port of the console; 0 if the port was in use
	restPort int // the port of the HTTP API; 0 if the port was in use
}

// writeScript stores the node's command line, which is too long to print.
func (n *child) writeScript() error {
	line := "exec"
	for _, arg := range n.cmd.Args {
		line += " " + launch.Quote(arg)
	}
	return os.WriteFile(n.script, []byte(line+"\n"), 0o600)
}

func (n *child) addr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(n.port)) }

// A node's http-port and rest-port are its client port plus these offsets.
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

// start starts the next node. It fails if the port is in use, because the demo would mistake the other server for its
// node.
func (c *cluster) start(port int) error {
	n := &child{port: port, script: filepath.Join(c.dir, fmt.Sprintf("start-%d.sh", port))}
	l, err := net.Listen("tcp", n.addr())
	if err != nil {
		return fmt.Errorf("%w (is another demo running? Use --port N to choose other ports)", err)
	}
	l.Close()

	args := []string{"--port", strconv.Itoa(port), "--dir", filepath.Join(c.dir, strconv.Itoa(len(c.nodes)+1)),
		"--node-name", fmt.Sprintf("node-%d", port), "--loglevel", "warning"}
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
	if err := n.writeScript(); err != nil {
		return err
	}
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

// waitUntilReady returns when every node serves clients, and each shard has its voters: an odd number.
func (c *cluster) waitUntilReady(ctx context.Context) error {
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	voters := c.perShard - (c.perShard+1)%2
	for _, n := range c.nodes {
		for !isMember(n.addr(), voters) || !answersPing(n.addr()) {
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

// answersPing reports whether the node serves clients. A new member can be a voter while it still replies LOADING.
func answersPing(addr string) bool {
	v, err := client.Ask(context.Background(), addr, nil, []string{"PING"})
	return err == nil && v.Str == "PONG"
}

// stop sends SIGTERM to the nodes and waits for them to exit. It kills any that still run after 5 seconds.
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

	// The goroutine of each node ends only after it has sent to c.ended, so the channel must be drained.
	go func() {
		c.stopping.Wait()
		close(c.ended)
	}()
	for range c.ended {
	}
	return errors.Join(errs...)
}
