package backup

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/resp/access"
)

const backupUsage = `foxtail backup [--from HOST:PORT] DEST copies a running cluster into the directory DEST.
Again into the same DEST, it copies only what is new. It copies all shards, or with --from that of the node.

` + access.Usage + "\n\n"

const restoreUsage = `foxtail restore [--at MOMENT] SOURCE --dir DIR makes DIR a directory with which a node begins a new
cluster, with the data of a backup.
With --keys PATTERN --to HOST:PORT instead, it puts single keys back into a running cluster. What they hold now is
replaced. Keys that the backup lacks stay, and so do streams of FOXTAIL CHANGES.

` + access.Usage + "\n\n"

func one(words int) bool { return words == 1 }

// Backup runs `foxtail backup` and returns the exit code.
func Backup(args []string) int {
	var reach access.Flags
	flags := flag.NewFlagSet("foxtail backup", flag.ContinueOnError)
	from := flags.String("from", "", "a `node` of the cluster (default: of each shard a follower that 127.0.0.1:6379 knows)")
	keep := flags.String("keep", "", "keep only what restores the moments of this last `period`: 7d, 4w, 12h")
	reach.Add(flags)
	words, code := access.Arguments(flags, backupUsage, args, one)
	if code >= 0 {
		return code
	}
	return access.Run("backup", func(ctx context.Context) error {
		lowerPriority()
		debug.SetGCPercent(400) // the heap is small, and much of it is used once
		to, err := openStore(words[0])
		if err != nil {
			return err
		}
		older := time.Duration(0)
		if *keep != "" {
			if older, err = parseKeep(*keep); err != nil {
				return access.UsageError(err.Error())
			}
		}
		nodes, err := chooseNodes(ctx, &reach, *from)
		for _, node := range nodes {
			if err == nil {
				err = backUp(ctx, &copier{to: to, keep: older, node: node})
			}
			node.close()
		}
		return err
	})
}

// lowerPriority lets other processes go first: there may be a node on this machine.
func lowerPriority() {
	const nice = 10
	threads, _ := os.ReadDir("/proc/self/task") // Linux has a priority for each
	for _, id := range append([]int{0}, numbers(threads)...) {
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, nice) // without it, the backup is as good
	}
}

func numbers(entries []os.DirEntry) (list []int) {
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil {
			list = append(list, n)
		}
	}
	return list
}

func backUp(ctx context.Context, c *copier) error {
	began := time.Now()
	h, err := c.run(ctx)
	if err != nil {
		return err
	}
	spans := h.spans()
	last := spans[len(spans)-1]
	what := "the cluster"
	if h.shard() != 1 {
		what = fmt.Sprint("shard ", h.shard())
	}
	fmt.Printf("copied %s in %s: %s has %s as of %s (entry %d)\n", size(c.bytes), time.Since(began).Round(10*time.Millisecond), c.to, what, showTime(last.endMs), last.end.Index)
	if c.keep == 0 {
		return nil
	}
	removed, err := thinOut(ctx, c.to, time.Now().Add(-c.keep))
	if removed > 0 {
		fmt.Printf("removed %d old files\n", removed)
	}
	return err
}

// Restore runs `foxtail restore` and returns the exit code.
func Restore(args []string) int {
	var reach access.Flags
	flags := flag.NewFlagSet("foxtail restore", flag.ContinueOnError)
	dir := flags.String("dir", "", "the new directory")
	when := flags.String("at", "", "restore this `moment`: the number of an entry, "+timeForms)
	keys := flags.String("keys", "", "only keys that match this `pattern`, into a running cluster")
	to := flags.String("to", "", "any `node` of that cluster")
	shard := flags.Int("shard", 1, "the `number` of the shard whose data are wanted")
	reach.Add(flags)
	words, code := access.Arguments(flags, restoreUsage, args, one)
	if code >= 0 {
		return code
	}
	return access.Run("restore", func(ctx context.Context) error {
		at, err := parseMoment(*when, time.Now())
		if err != nil {
			return access.UsageError(err.Error())
		}
		if (*dir == "") != (*keys != "" && *to != "") || (*keys == "") != (*to == "") {
			return access.UsageError("give --dir for a new cluster, or --keys and --to for keys of a running one")
		}
		if at.unixMs != 0 {
			sayTime(*when, time.UnixMilli(at.unixMs))
		}
		from, err := openStore(words[0])
		if err != nil {
			return err
		}
		if *dir != "" {
			said, err := restore(ctx, from, *shard, at, *dir)
			if err == nil {
				fmt.Printf("%s has %s. Start a node with --dir %[1]s. Keys whose time to live is over then expire.\n", *dir, said)
			}
			return err
		}
		node, err := reach.Node(*to)
		if err != nil {
			return err
		}
		r := &remote{Node: node}
		defer r.close()
		said, err := restoreKeys(ctx, from, *shard, at, *keys, r)
		if err == nil {
			fmt.Printf("%s has %s again\n", *to, said)
		}
		return err
	})
}

// size shows a number of bytes for people.
func size(n int64) string {
	switch {
	case n < 1<<20:
		return fmt.Sprintf("%.1f KB", float64(n)/(1<<10))
	case n < 1<<30:
		return fmt.Sprintf("%.1f MB", float64(n)/(1<<20))
	}
	return fmt.Sprintf("%.1f GB", float64(n)/(1<<30))
}
