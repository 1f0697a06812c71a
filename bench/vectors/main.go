// Vectors compares Foxtail's vector sets with hnswlib and with those of Redis 8, and prints a table:
//
//	go run ./bench/vectors -redis redis-server 100000x128 100000x768s
//
// Each argument names a data set as COUNTxDIMENSIONS. With the suffix "s", the vectors share a common component. The
// program needs g++ and hnswlib's headers.
//
// hnswlib is a library that stores floats, and Redis stores 8-bit values (Q8). All graphs are built with M 16 and
// EF 200. The vectors are synthetic, in 500 clusters. With the suffix "s", their mean cosine similarity is 0.7, like
// that of the embeddings of many models. Recall is measured on the 10 nearest neighbours of 1,000 queries, and each
// system uses the lowest EF that reaches the recall.
//
// Quantization limits the recall of Q8, so the highest recall can need NOQUANT, which takes more memory than hnswlib,
// because Foxtail also stores the 8-bit values. Small sets can take more resident memory than in Redis, because the log
// and uncollected garbage count too. BenchmarkNearest in engine/search measures vector fields.
//
//	data.go         the vectors
//	hnswlib.go      the library, in a process of its own
//	servers.go      Foxtail and Redis
//	compare.go      recall and speed
//	filters.go      recall under filters
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/laurocaetano/foxtail/bench/server"
)

// options are the command line.
type options struct {
	redis, foxtail, keep string
	port, rounds         int
	prepare              bool
}

func main() {
	var opt options
	flag.StringVar(&opt.redis, "redis", "", "the `binary` of a redis-server with vector sets (default: without Redis)")
	flag.StringVar(&opt.foxtail, "foxtail", "", "measure this `binary` instead of building one")
	flag.StringVar(&opt.keep, "keep", "", "keep the vectors and the rivals' graphs in this `directory`")
	flag.BoolVar(&opt.prepare, "prepare", false, "only fill the directory of -keep")
	flag.IntVar(&opt.port, "port", 25000, "the first port to try")
	flag.IntVar(&opt.rounds, "rounds", 5, "readings of each speed, by turns")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, opt, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "vectors:", err)
		os.Exit(1)
	}
}

// run measures the named data sets. A name has the form COUNTxDIMENSIONS, and the suffix s gives all vectors a shared
// component.
func run(ctx context.Context, opt options, names []string) (err error) {
	if len(names) == 0 {
		names = []string{"100000x128", "100000x768", "100000x128s", "100000x768s"}
	}

	fleet, err := server.NewFleet("", opt.port)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fleet.Close()) }()
	if opt.foxtail != "" {
		fleet.Foxtail = opt.foxtail
	} else if !opt.prepare {
		if err := fleet.Build(ctx); err != nil {
			return err
		}
	}

	if opt.keep == "" {
		if opt.keep, err = os.MkdirTemp("", "vectors"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(opt.keep)) }()
	}

	fmt.Printf("%s\n\n%s", server.Describe(), tableHead)
	for _, name := range names {
		if err := errors.Join(measure(ctx, opt, fleet, name), fleet.Stop()); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// measure benchmarks all vector search implementations on the named data set, and prints their table rows.
func measure(ctx context.Context, opt options, fleet *server.Fleet, name string) (err error) {
	d, err := openData(opt.keep, name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.close()) }()
	library, stop, err := startHnswlib(ctx, d)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	all := []*contender{library}
	if opt.redis != "" {
		redis, err := startRedis(ctx, fleet, opt.redis, d)
		if err != nil {
			return err
		}
		all = append(all, redis)
	}
	if opt.prepare {
		return nil
	}
	return compareWithFoxtail(ctx, opt, fleet, d, all)
}

// compareWithFoxtail adds Foxtail to the contenders, prints their search speeds, and measures filtered searches.
func compareWithFoxtail(ctx context.Context, opt options, fleet *server.Fleet, d *data, all []*contender) error {
	ours, node, err := startFoxtail(ctx, fleet, d, "Q8")
	if err != nil {
		return err
	}
	all = append(all, ours)
	for _, who := range all {
		if err := who.findEfforts(d); err != nil {
			return err
		}
	}

	// If 8-bit quantization never reaches the highest target recall, unquantized vectors are measured too.
	if ours.efforts[len(recalls)-1] == 0 {
		floats, _, err := startFoxtail(ctx, fleet, d, "NOQUANT")
		if err == nil {
			err = floats.findEfforts(d)
		}
		all = append(all, floats)
		if err != nil {
			return err
		}
	}

	if err := compare(d, all, opt.rounds); err != nil {
		return err
	}
	return measureFilters(ctx, node, d)
}
