package importer

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/access"
	"github.com/laurocaetano/foxtail/resp/internal/address"
	link "github.com/laurocaetano/foxtail/resp/source"
)

const exportUsage = `foxtail export FILE writes all data of a running cluster into an RDB file for Redis or Valkey.
The file has the lowest RDB version that can hold the data: version 10 (Redis 7.0), unless hash
fields expire (Redis 7.4) or set members expire (Redis 8.12; not supported by Valkey). JSON
documents and vector sets need a server with those modules. Search indexes are not exported.

` + access.Usage + "\n\n"

// Export runs `foxtail export` and returns the exit code.
func Export(args []string) int {
	var reach access.Flags
	flags := flag.NewFlagSet("foxtail export", flag.ContinueOnError)
	from := flags.String("from", "127.0.0.1:6379", "address of any node of the cluster")
	reader := flags.String("for", "redis",
		"server that will load the file, redis or valkey; their formats differ for hash fields that expire")
	reach.Add(flags)
	return run(flags, exportUsage, args, func(ctx context.Context, path string) error {
		if address.IsURL(path) { // an error about the file would print the password
			return access.UsageError("FILE must be the name of a file; a running cluster is named by --from")
		}
		node, err := reach.Node(*from)
		if err != nil {
			return err
		}
		if *reader != "redis" && *reader != "valkey" {
			return access.UsageError("--for must be redis or valkey")
		}
		reach.WarnOfDatabase(node)
		to := node.Source()
		to.CopyOnly = true
		to.Valkey = *reader == "valkey"
		return export(ctx, to, path)
	})
}

// export downloads an RDB file over the replication protocol into a temporary file, verifies it, and then renames it
// to path.
func export(ctx context.Context, to link.Options, path string) error {
	began := time.Now()
	from, err := link.Dial(ctx, to, "", 0)
	var timeout net.Error
	if errors.Is(err, net.ErrClosed) || errors.As(err, &timeout) && timeout.Timeout() {
		err = fmt.Errorf("%s: no progress in time (see --timeout): %w", to.Addr, err)
	}
	if err != nil {
		return err
	}
	defer from.Close()
	defer context.AfterFunc(ctx, from.Close)()
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // has no effect after a successful rename
	err = from.ReceiveCopy(f)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	keys, err := countKeys(f.Name())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err == nil {
		fmt.Printf("keys: %d (%s)\n", keys, time.Since(began).Round(10*time.Millisecond))
	}
	return err
}

// countKeys returns the number of keys in an RDB file, and verifies the file's checksum.
func countKeys(path string) (keys int, err error) {
	data, err := mapFile(path)
	if err != nil {
		return 0, err
	}
	file := sourceFile{data: data, mapped: true}
	defer source{file}.close()
	f, err := file.openRDB()
	if err != nil {
		return 0, err
	}
	f.Values = value.RDBNoValues
	err = f.Each(func(r *value.RDBRecord) error {
		if r.Function == nil {
			keys++
		}
		return nil
	})
	return keys, err
}
