package torture

import (
	"context"
	"fmt"
	"os/signal"
	"strings"
	"syscall"

	"github.com/laurocaetano/foxtail/cluster/verify/sim"
)

// simulate runs the simulator with n consecutive seeds from opt.Seed, and returns the exit code. If n is 1, it prints
// the trace of a failure.
func simulate(opt sim.Options, n int) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	failed := 0
	total := sim.Seeds(opt, n, 0, func(_ sim.Options, r sim.Result) bool {
		if r.Err == nil {
			if n == 1 {
				fmt.Println(r)
			}
			return ctx.Err() == nil
		}
		failed++
		if n == 1 {
			fmt.Println(strings.Join(r.Tail, "\n"))
		}
		again := fmt.Sprintf("foxtail torture --sim 1 --mode %v --seed %d", opt.Mode, r.Seed)
		if opt.Deep {
			again += " --deep"
		}
		fmt.Printf("%v\nseed %d: %v\nagain        %s\n\n", r, r.Seed, r.Err, again)
		return ctx.Err() == nil
	})
	fmt.Println(total)
	fmt.Println("exceptions  ", total.Exceptions())
	if failed > 0 {
		fmt.Printf("FAIL         %d seeds\n", failed)
		return 1
	}
	if err := total.CheckExceptions(); err != nil {
		fmt.Println("FAIL        ", err)
		return 1
	}
	fmt.Println("PASS")
	return 0
}
