// Package status shows a cluster in a terminal: `foxtail status`.
package status

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/health"
	"github.com/laurocaetano/foxtail/resp/launch"
)

// Exit codes. A script can tell from them whether someone has to look, and whether clients suffer.
const (
	exitWell    = int(health.Well)
	exitWarning = int(health.Warning)
	exitFailure = int(health.Failure) // also used if the node does not reply
	exitLogin   = 3                   // the state of the cluster is unknown, because the node refuses this client
	exitUsage   = access.ExitUsage
)

const defaultAddr = "127.0.0.1:6379"

const usage = `foxtail status [HOST:PORT[,HOST:PORT...]] shows the health of the cluster, as seen from that
node (default: the addresses of the profile, or 127.0.0.1:6379).

Exit codes: 0 healthy; 1 a problem, but no running node fails its clients; 2 reads or writes fail, or no reply;
3 the login was refused, or the user lacks permission. The refusals of a healthy REPLICAOF do not count.
` + access.SeveralUsage + access.Usage + "\n\n"

// Command runs `foxtail status` and returns the exit code.
func Command(args []string) int {
	var reach access.Flags
	flags := flag.NewFlagSet("foxtail status", flag.ContinueOnError)
	watch := flags.Bool("watch", false, "refresh every second, until Ctrl-C")
	ready := flags.Bool("ready", false, "only check whether this node is ready for clients (exit code 0, 2 or 3).\n"+
		"Without an address, the node is found by FOXTAIL_HTTP_PORT, or else by FOXTAIL_PORT and related variables")
	asJSON := flags.Bool("json", false, "print the status as one line of JSON, or one line per second with --watch")
	showsUsage := flags.Bool("usage", false, "show the memory of each database, and the load and the passwords of "+
		"each user.\nThe JSON always has these figures")
	reach.Add(flags)
	// --ready without an address checks this machine's node, so a profile from the environment must not redirect it.
	reach.IgnoreProfileVariable(func(words []string) bool { return *ready && len(words) == 0 })
	words, code := access.Arguments(flags, usage, args, func(int) bool { return true })
	// A negative code means that the command should run.
	if code >= 0 {
		return code
	}

	nodes, err := nodesToAsk(&reach, words, *ready)
	if err != nil {
		fmt.Fprintln(os.Stderr, "foxtail status:", err)
		return exitUsage
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if hasOnlyReadyFlag := *ready && len(words) == 0 && flags.NFlag() == 1; hasOnlyReadyFlag {
		return readyHere(ctx)
	}
	if *ready {
		access.WarnOfUnused(flags, "with --ready", "watch", "json", "usage")
		return askReady(ctx, nodes[0])
	}

	a := asker{nodes: nodes, reader: readerOf(flags, &reach), wantsUsage: *showsUsage || *asJSON}
	screen := terminal{Writer: os.Stdout, styled: isTerminal(os.Stdout), isInPlace: *watch}
	var out output = screen
	switch {
	case *asJSON:
		out = jsonLines{os.Stdout}
	case *showsUsage && *watch:
		out = &usageTables{terminal: screen}
	case *showsUsage:
		return a.showUsage(ctx, screen)
	}
	if *watch {
		return a.watch(ctx, out, time.Second)
	}
	return a.show(ctx, out)
}

// nodesToAsk returns the nodes that the positional argument names, or else those of the profile, or else the node at
// the default address.
func nodesToAsk(reach *access.Flags, words []string, checksReadiness bool) ([]*access.Node, error) {
	addresses := cmp.Or(reach.ProfileAddresses(), defaultAddr)
	if len(words) > 0 {
		addresses = words[0]
	}
	nodes, err := reach.Nodes(addresses)
	if err != nil {
		return nil, err
	}

	if len(words) > 1 {
		return nil, errors.New("separate several addresses by commas, without spaces")
	}
	if checksReadiness && len(nodes) > 1 {
		return nil, errors.New("--ready concerns one node, so give one address")
	}
	return nodes, nil
}

func isTerminal(f *os.File) bool {
	return term.IsTerminal(int(f.Fd())) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// readerOf returns the program name, profile, password file and TLS options of this invocation, so that suggested
// commands can use the same ones.
func readerOf(flags *flag.FlagSet, reach *access.Flags) health.Reader {
	value := func(name string) string { return flags.Lookup(name).Value.String() }
	r := health.Reader{Program: launch.Quote(os.Args[0]), PasswordFile: value("password-file")}
	r.Profile.Path = reach.Profile()
	r.Profile.User, r.Profile.HasPassword, r.Profile.HasTLS = reach.ProfileLogin()
	for _, name := range []string{"cacert", "cert", "key"} {
		if file := value(name); file != "" && access.IsGiven(flags, name) {
			r.TLS = append(r.TLS, "--"+name, file)
		}
	}
	return r
}

// askReady reports by the exit code whether the node serves clients.
func askReady(ctx context.Context, node *access.Node) int {
	_, err := node.Ask(ctx, "PING")
	return readyCode(err)
}

// readyCode prints the error of a readiness check, and returns the exit code.
func readyCode(err error) int {
	if err == nil {
		return exitWell
	}
	fmt.Fprintln(os.Stderr, "foxtail status:", err)
	if isRefusedLogin(err) {
		return exitLogin
	}
	return exitFailure
}
