package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	key      = "vectors"
	pipeline = 50 // queries that are sent together
	patience = 2 * time.Hour
)

// startRedis starts Redis with the data set. The first run builds the graph and saves an RDB file. A later run loads
// that file, and reports the cached cost of the build.
func startRedis(ctx context.Context, fleet *server.Fleet, binary string, d *data) (*contender, error) {
	ports, errPorts := fleet.Ports(1)
	dir, errDir := fleet.Dir()
	if err := errors.Join(errPorts, errDir); err != nil {
		return nil, err
	}
	p, err := fleet.Start(dir, binary, "--bind", "127.0.0.1", "--port", strconv.Itoa(ports[0]), "--save", "",
		"--dir", filepath.Dir(d.path), "--dbfilename", d.name+".rdb", "--rdbcompression", "no")
	if err != nil {
		return nil, err
	}
	s := &server.Server{Process: p, Addr: server.Local(ports[0])}
	if err := s.Ready(ctx); err != nil {
		return nil, err
	}
	who := serverContender(ctx, "Redis", s, d)
	who.cost, err = kept(d.path+".redis.json", func() (cost, error) {
		c, err := fill(ctx, s, d, "Q8")
		if err == nil {
			_, err = ask(ctx, s, "SAVE")
		}
		return c, err
	})
	return who, err
}

func startFoxtail(ctx context.Context, fleet *server.Fleet, d *data, form string) (*contender, *server.Server, error) {
	s, err := fleet.StartFoxtail(ctx, "--appendonly", "no")
	if err != nil {
		return nil, nil, err
	}
	who := serverContender(ctx, "Foxtail "+form, s, d)
	who.cost, err = fill(ctx, s, d, form)
	return who, s, err
}

func ask(ctx context.Context, s *server.Server, args ...string) (client.Value, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return client.Ask(ctx, s.Addr, nil, args)
}

// fill adds the data set's vectors to s, waits until the HNSW graph is complete, and returns the CPU time and memory
// used.
func fill(ctx context.Context, s *server.Server, d *data, form string) (c cost, err error) {
	empty, errRSS := s.RSS()
	began, errCPU := s.CPU()
	if err := errors.Join(errRSS, errCPU); err != nil {
		return c, err
	}
	for first := 0; first < d.count && err == nil; first += 1000 { // the client's time limit is for one call
		err = load.Each(ctx, s.Addr, min(1000, d.count-first), func(buf []byte, i int) []byte {
			return client.AppendCommand(buf, "VADD", key, "FP32", string(d.blob(first+i)), strconv.Itoa(first+i), form)
		})
	}
	if err == nil {
		err = awaitLinks(ctx, s)
	}
	if err != nil {
		return c, err
	}
	ended, errCPU := s.CPU()
	full, errRSS := s.RSS()
	counted, err := ask(ctx, s, "MEMORY", "USAGE", key)
	return cost{Insert: ended - began, Resident: full - empty, Counted: counted.Int}, errors.Join(errCPU, errRSS, err)
}

// awaitLinks waits until VINFO shows that every vector is in the HNSW graph. It returns at once for Redis, which has
// no links-pending field.
func awaitLinks(ctx context.Context, s *server.Server) error {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(patience); time.Now().Before(end); <-tick.C {
		info, err := ask(ctx, s, "VINFO", key)
		at := slices.IndexFunc(info.Elems, func(v client.Value) bool { return v.Str == "links-pending" })
		if err != nil || at < 0 || info.Elems[at+1].Int == 0 {
			return err
		}
	}
	return fmt.Errorf("vectors wait for their links after %v", patience)
}

func serverContender(ctx context.Context, name string, s *server.Server, d *data) *contender {
	all := make([]int, queries)
	for q := range all {
		all[q] = q
	}
	return &contender{name: name, search: func(ef int) ([]int, time.Duration, error) {
		began, errBegan := s.CPU()
		found, err := similar(ctx, s, d, all, "EF", strconv.Itoa(ef), "NOTHREAD")
		ended, errEnded := s.CPU()
		return found, ended - began, errors.Join(errBegan, err, errEnded)
	}}
}

// similar runs VSIM for the listed queries, and returns the concatenated indexes of their nearest neighbours. A short
// reply is padded with -1.
func similar(ctx context.Context, s *server.Server, d *data, which []int, options ...string) (found []int, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	conn, replies, _, err := client.Open(ctx, s.Addr, nil, []string{"PING"})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()

	var buf []byte
	for batch := range slices.Chunk(which, pipeline) {
		buf = buf[:0]
		for _, q := range batch {
			buf = client.AppendCommand(buf, append([]string{"VSIM", key, "FP32", string(d.query(q))}, options...)...)
		}
		if _, err := conn.Write(buf); err != nil {
			return nil, err
		}

		for range batch {
			reply, err := client.ReadReply(replies, 0)
			if err == nil && reply.Kind != client.Array {
				err = fmt.Errorf("VSIM: %s", reply.Str)
			}
			for i := 0; i < wanted && err == nil; i++ {
				found = append(found, -1)
				if i < len(reply.Elems) {
					found[len(found)-1], err = strconv.Atoi(reply.Elems[i].Str)
				}
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return found, nil
}
