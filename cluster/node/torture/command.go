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

	"github.com/laurocaetano/foxtail/cluster/node/sim"
	"github.com/laurocaetano/foxtail/cluster/node/torture/network"
	"github.com/laurocaetano/foxtail/resp/access"
)

const usage = `foxtail torture starts a cluster on this machine, breaks it while clients use it, and checks
that it keeps its promises.

Exit codes: 0 PASS, 1 FAIL, 2 it can't run here.

`

// Command runs foxtail torture and returns the exit code: 0 for PASS.
func Command(args []string) int {
	opt := Options{Out: os.Stdout}
	flags := flag.NewFlagSet("foxtail torture", flag.ContinueOnError)
	flags.Uint64Var(&opt.Seed, "seed", 0, "decides the faults and the load; 0: a random one")
	flags.DurationVar(&opt.Time, "time", time.Minute, "of load and faults")
	flags.IntVar(&opt.Nodes, "nodes", 3, "3 or 5")
	flags.IntVar(&opt.Shards, "shards", 1, "1 or 2: a second one has as many nodes again")
	flags.IntVar(&opt.Rate, "rate", 2000, "calls per second, of all clients together")
	flags.StringVar(&opt.Dir, "dir", "", "an empty or absent directory for data, logs and pictures of illegal histories; by default a temporary one")
	names := flags.String("faults", "", "only these, separated by commas")
	flags.BoolVar(&opt.Netns, "netns", false, "Linux, root: each node in a network namespace of its own, for faults of packets (see --list)")
	list := flags.Bool("list", false, "list the faults and end")
	sims := flags.Int("sim", 0, "simulate this many seeds without processes, from --seed (or 1) on; all other flags but --mode are ignored")
	flags.TextVar(&opt.Mode, "mode", sim.Any, "of the nodes: always, everysec, no (as in appendfsync), memory, or any, which the seed decides")
	keep := flags.Bool("keep", false, "keep the directory also after PASS")
	if _, code := access.Arguments(flags, usage, args, func(words int) bool { return words == 0 }); code >= 0 {
		return code
	}
	if *list {
		printFaults()
		return 0
	}
	if opt.Nodes != 3 && opt.Nodes != 5 || opt.Rate < 1 ||
		opt.Shards < 1 || opt.Shards > 2 || opt.Shards == 2 && opt.Netns || *sims < 0 {
		fmt.Fprintln(os.Stderr, "foxtail torture: 3 or 5 nodes, 1 shard or 2 (without --netns), and a rate above 0")
		return access.ExitUsage
	}
	if *sims > 0 {
		return simulate(sim.Options{Seed: max(opt.Seed, 1), Mode: opt.Mode}, *sims)
	}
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
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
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

// command returns the command that makes the same run again.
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
	if _, err := d.Readdirnames(1); err != io.EOF {
		return fmt.Errorf("%s is not empty: %w", o.Dir, err)
	}
	return nil
}
