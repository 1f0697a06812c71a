package everything

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// rdbFile describes the keys to generate for a benchmark of loading an RDB file.
type rdbFile struct {
	name, fill string
	size
	keysPerFill int
}

const fourCollections = "HSET h%k %N*( field:%i <10> ); RPUSH l%k %N*( member:%i ); SADD s%k %N*( member:%i ); " +
	"ZADD z%k %N*( %p.5 member:%i )"

var rdbFiles = []rdbFile{
	{"load RDB per key, strings of 100 B", "SET k%k <%N>", size{n: 100, keys: 300_000}, 1},
	{"load RDB per key, collections of 10", fourCollections, size{n: 10, keys: 30_000}, 4},
	{"load RDB per key, collections of 1000", fourCollections, size{n: 1000, keys: 200}, 4},
}

// loadRDB measures the CPU time from the start of a process until it has loaded a file that the reference server wrote.
func (r *runner) loadRDB(ctx context.Context, file rdbFile, result *Result) error {
	servers := r.servers()
	path, err := save(ctx, servers[len(servers)-1], file)
	if err != nil {
		return err
	}

	keys := file.keys * file.keysPerFill
	starts := []func(context.Context, ...string) (*server.Server, error){r.startOurs, r.startTheirs}
	return r.alternate(len(servers), result, func(side int) (_ float64, err error) {
		dir, err := r.Fleet.Dir()
		if err != nil {
			return 0, err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
		if err := os.Link(path, filepath.Join(dir, "dump.rdb")); err != nil {
			return 0, err
		}

		s, err := starts[side](ctx, "--dir", dir)
		if err != nil {
			return 0, err
		}
		defer func() { err = errors.Join(err, s.Kill()) }()

		loaded, err := client.Ask(ctx, s.Addr, nil, []string{"DBSIZE"})
		if err != nil {
			return 0, err
		}
		if loaded.Int != int64(keys) {
			return 0, fmt.Errorf("%d of %d keys were loaded", loaded.Int, keys)
		}

		cpu, err := s.SettledCPU()
		return cpu.Seconds() / float64(keys), err
	})
}

// save fills a server with the data that file describes, runs SAVE, and returns the path of the RDB file.
func save(ctx context.Context, writer *server.Server, file rdbFile) (string, error) {
	s := &session{workload: workload{row{setup: file.fill}, file.size}, server: writer}
	defer s.close()
	if err := s.open(ctx, connections); err != nil {
		return "", err
	}
	return filepath.Join(writer.Dir(), "dump.rdb"), s.once(s.senders[0], "SAVE; FLUSHALL SYNC")
}
