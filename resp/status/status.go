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
	"strings"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/resp/access"
	"github.com/laurocaetano/foxtail/resp/health"
	"github.com/laurocaetano/foxtail/resp/launch"
)

// Exit codes. A script can tell from them whether someone has to look, and whether clients suffer.
const (
	exitWell    = int(health.Well)
	exitWarning = int(health.Warning)
	exitFailure = int(health.Failure) // also: nobody replies
	exitUsage   = access.ExitUsage
)

const defaultAddr = "127.0.0.1:6379"

const usage = `foxtail status [HOST:PORT] shows the health of the cluster, as seen from that node
(default 127.0.0.1:6379).

Exit codes: 0 healthy; 1 a problem that clients do not notice yet; 2 clients get errors, or no node replies.
` + access.Usage + "\n\n"

// Command runs `foxtail status` and returns the exit code.
func Command(args []string) int {
	var reach access.Flags
	flags := flag.NewFlagSet("foxtail status", flag.ContinueOnError)
	watch := flags.Bool("watch", false, "refresh every second, until Ctrl-C")
	ready := flags.Bool("ready", false, "only check whether this node is ready for clients (exit code 0 or 2).\n"+
		"Without an address, the node is found by FOXTAIL_HTTP_PORT, or else by FOXTAIL_PORT and related variables")
	reach.Add(flags)
	flags.Usage = func() { fmt.Fprint(flags.Output(), usage); flags.PrintDefaults() }
	words, err := access.Parse(flags, args)
	if errors.Is(err, flag.ErrHelp) {
		return 0
	} else if err != nil {
		return exitUsage
	}
	node, err := reach.Node(append(words, defaultAddr)[0])
	if err == nil && len(words) > 1 {
		err = errors.New("one HOST:PORT is enough: each node knows all others")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "foxtail status:", err)
		return exitUsage
	}
	a := asker{node: node, reader: readerOf(flags)}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if *ready && len(words) == 0 && flags.NFlag() == 1 {
		return readyHere(ctx)
	}
	if *ready {
		return a.ready(ctx)
	}
	out := terminal{Writer: os.Stdout, styled: isTerminal(os.Stdout)}
	if *watch {
		return a.watch(ctx, out, time.Second)
	}
	return a.show(ctx, out)
}

func isTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0 && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// asker asks a node how the cluster is.
type asker struct {
	node   *access.Node
	reader health.Reader
}

// readerOf returns who has called the program with these flags.
func readerOf(flags *flag.FlagSet) health.Reader {
	value := func(name string) string { return flags.Lookup(name).Value.String() }
	r := health.Reader{Program: launch.Quote(os.Args[0]), User: value("user"), PasswordFile: value("password-file")}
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

// patience is how long show waits for what is about to be known: an election, or a node that is starting.
const (
	patience = 3 * time.Second
	pause    = 200 * time.Millisecond
)

// show prints the cluster's state once.
func (a asker) show(ctx context.Context, out terminal) int {
	text, code, isPassing := a.screen(ctx, out)
	for end := time.Now().Add(patience); isPassing && ctx.Err() == nil && time.Now().Before(end); {
		select {
		case <-ctx.Done():
		case <-time.After(pause):
			text, code, isPassing = a.screen(ctx, out)
		}
	}
	if _, err := io.WriteString(out, text); err != nil {
		return exitFailure
	}
	return code
}

// watch prints it again and again, in place on a terminal, until ctx ends.
func (a asker) watch(ctx context.Context, out terminal, pause time.Duration) (code int) {
	ticker := time.NewTicker(pause)
	defer ticker.Stop()
	for {
		text, now, _ := a.screen(ctx, out)
		if ctx.Err() != nil {
			return code
		}
		code = now
		if out.styled {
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

// screen returns the text to show, and the exit code that goes with it. isPassing: more is known in a moment.
func (a asker) screen(ctx context.Context, out terminal) (text string, code int, isPassing bool) {
	v, err := a.node.Ask(ctx, "RAFT", "STATUS")
	var nodes []health.Node
	if err == nil {
		nodes, err = health.Read(v)
	}
	if err != nil {
		t := unanswered(a.node.Addr, err, os.DirFS("/"))
		report := health.Report{Level: t.Level, Headline: t.Headline, Detail: t.Detail, Troubles: []health.Trouble{t}}
		health.Reader{Program: a.reader.Program}.Adapt(&report, nil)
		return out.report(&report), exitFailure, strings.HasPrefix(err.Error(), a.node.Addr+": LOADING ")
	}
	report := health.Judge(nodes)
	a.reader.Adapt(&report, nodes)
	return out.report(&report) + "\n" + out.nodes(nodes), int(report.Level), report.IsPassing
}
