package backup

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/access"
)

// Check is `foxtail check` for a backup: it reads each file, says which moments can be restored, and builds the last
// state in memory. It returns the exit code: 0 if all is well, 1 if something is damaged, 2 if that could not be found
// out.
func Check(source string) int {
	code := 2
	failed := access.Run("check", func(ctx context.Context) error {
		from, err := openStore(source)
		if err != nil {
			return err
		}
		damaged, err := check(ctx, from, os.Stdout)
		switch {
		case err != nil:
			return err
		case damaged:
			fmt.Println("DAMAGED")
			code = 1
		default:
			fmt.Println("good")
			code = 0
		}
		return nil
	})
	if failed != 0 {
		return 2
	}
	return code
}

// IsBackup reports whether there are files of a backup.
func IsBackup(source string) bool {
	from, err := openStore(source)
	if err != nil {
		return false
	}
	stored, err := from.List(context.Background())
	return err == nil && len(histories(stored)) > 0
}

func check(ctx context.Context, from Store, out io.Writer) (damaged bool, err error) {
	stored, err := from.List(ctx)
	if err != nil {
		return false, err
	}
	list := histories(stored)
	if len(list) == 0 {
		return false, fmt.Errorf("%s has no backup", from)
	}
	for _, h := range list {
		if fmt.Fprintf(out, "cluster %s", h.cluster); h.shard() != 1 {
			fmt.Fprintf(out, ", shard %d", h.shard())
		}
		fmt.Fprintln(out)
		for i, s := range h.spans() {
			if i > 0 {
				fmt.Fprintln(out, "  then entries are missing")
			}
			bytes := s.base.Size
			for _, f := range s.logs {
				bytes += f.Size
			}
			fmt.Fprintf(out, "  any moment from %s (entry %d) to %s (entry %d): %s\n", showTime(s.base.toMs), s.base.last.Index, showTime(s.endMs), s.end.Index, size(bytes))
		}
		for _, f := range slices.Concat(h.snapshots, h.logs) {
			if err := f.verify(ctx, from); wal.IsDamage(err) {
				fmt.Fprintf(out, "  %v\n", err)
				damaged = true
			} else if err != nil {
				return damaged, err
			}
		}
	}
	if damaged {
		return true, nil
	}
	last, err := find(list, moment{})
	if err != nil {
		return false, err
	}
	data := newState()
	if err := last.replay(ctx, from, moment{}, cluster.NewReplay(data, wal.End{})); wal.IsDamage(err) {
		fmt.Fprintf(out, "  %v\n", err)
		return true, nil
	} else if err != nil {
		return false, err
	}
	fmt.Fprintf(out, "%d keys at the end\n", data.keys())
	return false, nil
}

// verify reads a whole file.
func (f *file) verify(ctx context.Context, from Store) error {
	if f.isLog() {
		return readLog(ctx, from, f, func(*pb.Entry) error { return nil })
	}
	in, err := from.Open(ctx, f.Name)
	if err != nil {
		return err
	}
	defer in.Close()
	r, err := checkSnapshot(in, f.Size, f.Name)
	if err == nil {
		_, err = io.Copy(io.Discard, r)
	}
	return err
}
