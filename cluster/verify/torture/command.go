package torture

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/sim"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/network"
	"github.com/laurocaetano/foxtail/resp/cli/access"
)

const usage = `foxtail torture starts a cluster on this machine, injects faults while clients use it, and checks
its guarantees: linearizability, and that no acknowledged write is lost.

Exit codes: 0 PASS, 1 FAIL, 2 the test cannot run on this machine.

`

// Command runs foxtail torture and returns the exit code: 0 for PASS.
func Command(args []string) int {
	opt := Options{Out: os.Stdout}
	flags := flag.NewFlagSet("foxtail torture", flag.ContinueOnError)
	flags.Uint64Var(&opt.Seed, "seed", 0, "seed for the faults and the load; 0 chooses a random seed")
	flags.DurationVar(&opt.Time, "time", time.Minute, "duration of the load and the faults")
	flags.IntVar(&opt.Nodes, "nodes", 3, "number of nodes in each shard: 3 or 5")
	flags.IntVar(&opt.Shards, "shards", 1, "number of shards: 1 or 2")
	flags.IntVar(&opt.Rate, "rate", 2000, "total calls per second of all clients")
	flags.StringVar(&opt.Dir, "dir", "", "empty or new directory for data, logs and diagrams (default: temporary)")
	names := flags.String("faults", "", "comma-separated names of the faults to inject (default: all)")
	flags.BoolVar(&opt.Netns, "netns", false, "use network namespaces to inject packet faults; needs Linux and root")
	list := flags.Bool("list", false, "list the faults and exit")
	sims := flags.Int("sim", 0, "simulate this many seeds, starting at --seed or 1; only --mode and --deep also apply")
	isDeep := flags.Bool("deep", false, "with --sim: few kinds of faults at a high rate, while the members change")
	flags.TextVar(&opt.Mode, "mode", sim.Any, "durability: always, everysec, no (as in appendfsync), memory or any")
	keep := flags.Bool("keep", false, "keep the directory even after PASS")

	if _, code := access.Arguments(flags, usage, args, func(words int) bool { return words == 0 }); code >= 0 {
		return code
	}
	if *list {
		printFaults()
		return 0
	}

	if !opt.hasValidTopology() || opt.Rate < 1 || *sims < 0 {
		fmt.Fprintln(os.Stderr,
			"foxtail torture: --nodes must be 3 or 5, --shards 1 or 2 (only 1 with --netns), and --rate above 0")
		return access.ExitUsage
	}

	if *sims > 0 {
		access.WarnOfUnused(flags, "with --sim", "time", "nodes", "shards", "rate", "dir", "faults", "netns", "keep")
		return simulate(sim.Options{Seed: max(opt.Seed, 1), Mode: opt.Mode, Deep: *isDeep}, *sims)
	}
	access.WarnOfUnused(flags, "without --sim", "deep")

	if *names != "" {
		opt.Faults = strings.Split(*names, ",")
	}
	for _, name := range opt.Faults {
		if _, ok := find(name); !ok {
			fmt.Fprintf(os.Stderr, "foxtail torture: there is no fault %q; --list shows all\n", name)
			return access.ExitUsage
		}
	}

	if opt.Seed == 0 {
		opt.Seed = uint64(time.Now().UnixNano() % 1e9)
	}
	if opt.Netns {
		if err := network.Supported(); err != nil {
			fmt.Fprintln(os.Stderr, "foxtail torture: --netns:", err)
			return 2
		}
	}

	// Nodes survive the SIGHUP of a closed terminal, so this process must stop them, unless it runs under nohup.
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // A reader such as tee ends with the terminal.
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
	defer stop()

	if err := opt.prepare(); err != nil {
		fmt.Fprintln(os.Stderr, "foxtail torture:", err)
		return 2
	}

	fmt.Printf("foxtail torture: seed %d, %d nodes, %v, in %s\n", opt.Seed, opt.Nodes, opt.Time, opt.Dir)
	repeat := opt.command()
	err := Run(ctx, opt)
	if err != nil {
		fmt.Printf("\n%v\n\nFAIL         data and logs are in %s\nagain        %s\n", err, opt.Dir, repeat)
		return 1
	}

	fmt.Printf("PASS\nagain        %s\n", repeat)
	if *keep {
		fmt.Println("data and logs are in", opt.Dir)
	} else if err := os.RemoveAll(opt.Dir); err != nil {
		fmt.Fprintln(os.Stderr, "foxtail torture:", err)
	}
	return 0
}

// hasValidTopology reports whether the numbers of nodes and shards are supported with the chosen network.
func (o *Options) hasValidTopology() bool {
	if o.Nodes != 3 && o.Nodes != 5 {
		return false
	}
	if o.Netns {
		return o.Shards == 1
	}
	return o.Shards == 1 || o.Shards == 2
}

// command returns the command line that repeats a run with these options.
func (o *Options) command() string {
	text := fmt.Sprint("foxtail torture --seed ", o.Seed, " --time ", o.Time, " --nodes ", o.Nodes, " --rate ", o.Rate, " --mode ", o.Mode)
	if len(o.Faults) > 0 {
		text += " --faults " + strings.Join(o.Faults, ",")
	}
	if o.Netns {
		text += " --netns"
	}
	if o.Shards > 1 {
		text += fmt.Sprint(" --shards ", o.Shards)
	}
	return text
}

func printFaults() {
	for _, f := range faults {
		fmt.Printf("%-16s %s%s\n", f.name, f.what, map[bool]string{true: " (--netns)"}[f.netns]+map[bool]string{true: " (--shards 2)"}[f.shards])
	}
}

// prepare finds the binary and makes the directory, which must be empty.
func (o *Options) prepare() (err error) {
	if o.Exe, err = os.Executable(); err != nil {
		return err
	}
	if o.Dir == "" {
		o.Dir, err = os.MkdirTemp("", "foxtail-torture-")
		return err
	}
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return err
	}
	d, err := os.Open(o.Dir)
	if err != nil {
		return err
	}
	defer d.Close()

	switch _, err := d.Readdirnames(1); err {
	case io.EOF:
		return nil
	case nil:
		return fmt.Errorf("%s is not empty", o.Dir)
	default:
		return err
	}
}
