// Package status shows a cluster in a terminal: `foxtail status`.
package status

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/health"
	"github.com/laurocaetano/foxtail/resp/internal/hangup"
	"github.com/laurocaetano/foxtail/resp/launch"
)

// Exit codes. A script can tell from them whether someone has to look, and whether clients suffer.
const (
	exitWell    = int(health.Well)
	exitWarning = int(health.Warning)
	exitFailure = int(health.Failure) // also used if the node does not reply
	exitUsage   = access.ExitUsage
)

const defaultAddr = "127.0.0.1:6379"

const usage = `foxtail status [HOST:PORT] shows the health of the cluster, as seen from that node
(default 127.0.0.1:6379).

Exit codes: 0 healthy; 1 a problem, but no running node fails its clients; 2 reads or writes fail, or no reply.
` + access.Usage + "\n\n"

// Command runs `foxtail status` and returns the exit code.
func Command(args []string) int {
	var reach access.Flags
	flags := flag.NewFlagSet("foxtail status", flag.ContinueOnError)
	watch := flags.Bool("watch", false, "refresh every second, until Ctrl-C")
	ready := flags.Bool("ready", false, "only check whether this node is ready for clients (exit code 0 or 2).\n"+
		"Without an address, the node is found by FOXTAIL_HTTP_PORT, or else by FOXTAIL_PORT and related variables")
	reach.Add(flags)
	words, code := access.Arguments(flags, usage, args, func(int) bool { return true })
	if code >= 0 {
		return code
	}

	node, err := reach.Node(append(words, defaultAddr)[0])
	if err == nil && len(words) > 1 {
		err = errors.New("give only one HOST:PORT, because each node reports on all nodes")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "foxtail status:", err)
		return exitUsage
	}

	a := asker{node: node, reader: readerOf(flags)}
	// The credentials may come from a URL, which the suggested commands must not repeat.
	login := node.Source()
	a.reader.User, a.reader.AskPassword = login.User, login.Password != "" && os.Getenv("REDISCLI_AUTH") == ""

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if *ready && len(words) == 0 && flags.NFlag() == 1 {
		return readyHere(ctx)
	}
	if *ready {
		access.WarnOfUnused(flags, "with --ready", "watch")
		return a.ready(ctx)
	}

	out := terminal{Writer: os.Stdout, styled: isTerminal(os.Stdout)}
	if *watch {
		return a.watch(ctx, out, time.Second)
	}
	return a.show(ctx, out)
}

func isTerminal(f *os.File) bool {
	return term.IsTerminal(int(f.Fd())) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// asker queries one node for the status of the cluster.
type asker struct {
	node   *access.Node
	reader health.Reader
}

// readerOf returns the program name, password file and TLS options of this invocation, so that suggested commands can
// use the same ones.
func readerOf(flags *flag.FlagSet) health.Reader {
	value := func(name string) string { return flags.Lookup(name).Value.String() }
	r := health.Reader{Program: launch.Quote(os.Args[0]), PasswordFile: value("password-file")}
	for _, name := range []string{"cacert", "cert", "key"} {
		if file := value(name); file != "" {
			r.TLS = append(r.TLS, "--"+name, file)
		}
	}
	return r
}

// ready reports by the exit code whether the node serves clients.
func (a asker) ready(ctx context.Context) int {
	if _, err := a.node.Ask(ctx, "PING"); err != nil {
		fmt.Fprintln(os.Stderr, "foxtail status:", err)
		return exitFailure
	}
	return exitWell
}

// During a transient state, such as an election or a node's startup, the status is polled at intervals of pause, for
// no longer than patience.
const (
	patience = 3 * time.Second
	pause    = 200 * time.Millisecond
)

// probeTime bounds RAFT STATUS PROBE, which waits for failover-hold at a node without a leader.
const probeTime = 15 * time.Second

// show prints the cluster's state once. It polls without side effects until the state has settled, and then has the
// nodes try a read and a write.
func (a asker) show(ctx context.Context, out terminal) int {
	report, nodes := a.judge(ctx, "RAFT", "STATUS")
	// IsPassing means that the state is transient, as during an election.
	for end := time.Now().Add(patience); report.IsPassing && ctx.Err() == nil && time.Now().Before(end); {
		select {
		case <-ctx.Done():
		case <-time.After(pause):
			report, nodes = a.judge(ctx, "RAFT", "STATUS")
		}
	}

	if nodes != nil && ctx.Err() == nil {
		probing, cancel := context.WithTimeout(ctx, probeTime)
		defer cancel()
		if report, nodes = a.judge(probing, "RAFT", "STATUS", "PROBE"); nodes == nil { // The probe has timed out.
			report, nodes = a.judge(ctx, "RAFT", "STATUS")
		}
	}

	if _, err := io.WriteString(out, out.screen(&report, nodes)); err != nil {
		return exitFailure
	}
	return int(report.Level)
}

// watch prints the state repeatedly, in place on a terminal, until ctx ends.
func (a asker) watch(ctx context.Context, out terminal, pause time.Duration) (code int) {
	ticker := time.NewTicker(pause)
	defer ticker.Stop()
	for {
		report, nodes := a.judge(ctx, "RAFT", "STATUS")
		if ctx.Err() != nil {
			return code
		}
		code = int(report.Level)
		text := out.screen(&report, nodes)
		if out.styled {
			// The ANSI codes move the cursor home (H), and erase the rest of each line (K) and of the screen (J).
			text = "\x1b[H" + strings.ReplaceAll(text, "\n", "\x1b[K\n") + "\x1b[J"
		}
		if _, err := io.WriteString(out, text); err != nil {
			return exitFailure
		}
		select {
		case <-ctx.Done():
			return code
		case <-ticker.C:
		}
	}
}

// judge sends a form of RAFT STATUS, and returns the report. nodes is nil if the node gave no status.
func (a asker) judge(ctx context.Context, command ...string) (report health.Report, nodes []health.Node) {
	v, err := a.node.Ask(ctx, command...)
	if err == nil {
		nodes, err = health.Read(v)
	}
	if err != nil {
		report = unanswered(a.node.Addr, err, os.DirFS("/"))
		health.Reader{Program: a.reader.Program}.Adapt(&report, nil)
		// A node that stops serving closes its connections once, and accepts new ones.
		report.IsPassing = strings.HasPrefix(err.Error(), a.node.Addr+": LOADING ") || hangup.Is(err)
		return report, nil
	}

	// An inconclusive report can depend on which node was asked, so the nodes are judged again with that node marked.
	if report = health.Judge(nodes); len(report.Outages)+len(report.Unknown) > 0 && report.Level != health.Failure {
		a.markAsked(ctx, nodes)
		report = health.Judge(nodes)
	}
	a.reader.Adapt(&report, nodes)
	return report, nodes
}

// markAsked sets Node.Asked on the node that answered the status request. The mark affects the report only while some
// node is starting, stopping or silent.
func (a asker) markAsked(ctx context.Context, nodes []health.Node) {
	i := slices.IndexFunc(nodes, func(n health.Node) bool { return n.Address == a.node.Addr })
	if i < 0 {
		info, err := a.node.Ask(ctx, "INFO", "raft")
		if err != nil { // the user may lack the permission; the report then names the node with a warning
			return
		}
		i = slices.IndexFunc(nodes, func(n health.Node) bool { return strings.Contains(info.Str, "_node_id:"+n.ID) })
	}
	if i >= 0 {
		nodes[i].Asked = true
	}
}
