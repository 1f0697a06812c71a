package testserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/config"
)

const usage = `foxtail testserver [--nodes N] [--directive value ...] runs a node, or a cluster, for your tests.

The server chooses free ports. When it accepts writes, it prints one line: the HOST:PORT of each node,
separated by commas. It exits on SIGTERM or with its parent process, even if the parent is killed, and
leaves no files. The data is in memory unless you set --appendonly yes. FOXTAIL_ environment variables
are ignored.

  --nodes N                 1 to 9 nodes (default 1); SHUTDOWN stops one of them
  --sentinel-port free      chooses a free port for any port directive, and prints its name and addresses
  --loglevel notice         shows the log on standard error (default: warning)

DEBUG FAST-FORWARD milliseconds, sent to any node, advances the clock of all nodes. It replies when the
keys, fields and locks that became due have expired, and blocked calls have timed out. Only test servers
have this command.

Go tests need no process: see package github.com/laurocaetano/foxtail/cluster/foxtailtest.
`

// Command runs `foxtail testserver`, and returns the exit code.
func Command(args []string) int {
	parent := os.Getppid()
	if access.AsksForHelp(args) {
		fmt.Fprint(os.Stderr, usage)
		return 0
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	signal.Ignore(syscall.SIGPIPE) // logging after the parent has exited must not prevent the cleanup
	opt, err := parseArgs(args)
	if err == nil {
		err = run(ctx, opt, parent)
	}
	if err == nil {
		return 0
	}
	fmt.Fprintln(os.Stderr, "foxtail testserver:", err)
	if errors.Is(err, ErrOptions) {
		return access.ExitUsage
	}
	return 1
}

// parseArgs takes --nodes out of the command line. The rest are directives.
func parseArgs(args []string) (opt Options, err error) {
	opt = Options{Log: os.Stderr}
	for i := 0; i < len(args); i++ {
		flag, value, isJoined := strings.Cut(args[i], "=")
		if flag != "--nodes" {
			opt.Directives = append(opt.Directives, args[i])
			continue
		}
		if !isJoined && i+1 < len(args) {
			i++
			value = args[i]
		}
		if opt.Nodes, err = strconv.Atoi(value); err != nil || opt.Nodes < 1 {
			return opt, fmt.Errorf("%w: --nodes takes a number from 1 to %d", ErrOptions, NodesMax)
		}
	}
	if len(opt.Directives) == 0 || strings.HasPrefix(opt.Directives[0], "--") { // else Start says what is wrong
		opt.Directives = append([]string{"--loglevel", "warning"}, opt.Directives...)
	}
	return opt, nil
}

// parentPause is the interval at which the test server checks whether its parent process has exited. It polls because
// Linux's parent-death signal also fires when only a thread of the parent exits, and macOS has no such signal.
const parentPause = 50 * time.Millisecond

// run serves until ctx, the parent or the last node ends.
func run(ctx context.Context, opt Options, parent int) error {
	s, err := Start(opt)
	if err != nil {
		return err
	}
	if _, err := fmt.Print(s.addresses()); err != nil {
		return errors.Join(err, s.Close())
	}
	look := time.NewTicker(parentPause)
	defer look.Stop()
	// When the parent exits, another process adopts this process, so the parent's ID changes.
	for ctx.Err() == nil && os.Getppid() == parent && len(s.running()) > 0 {
		select {
		case <-ctx.Done():
		case <-look.C:
		}
	}
	return s.Close()
}

// addresses returns the startup output of "foxtail testserver": a line with the nodes' client addresses, and a line
// for each other kind of port in use.
func (s *Server) addresses() string {
	list := func(addr func(*Node) string) string {
		var all []string
		for _, n := range s.nodes {
			all = append(all, addr(n))
		}
		return strings.Join(all, ",") + "\n"
	}
	text := list((*Node).Addr)
	for _, directive := range []config.Handle[int64]{
		config.TLSPort, config.ClusterClientPort, config.SentinelPort, config.HTTPPort, config.RESTPort,
	} {
		name := directive.Name()
		if s.nodes[0].AddrOf(name) != "" {
			text += name + " " + list(func(n *Node) string { return n.AddrOf(name) })
		}
	}
	return text
}
