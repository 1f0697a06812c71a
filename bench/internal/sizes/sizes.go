// Package sizes measures the resident memory that a server needs for each key of a type and size.
package sizes

import (
	"context"
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// Measure loads roughly the given number of bytes into an empty server, and returns the resident bytes per key. It
// counts only the growth during the last three quarters of the keys, to exclude fixed-size buffers.
func (r Row) Measure(ctx context.Context, s *server.Server, bytes int) (perKey float64, err error) {
	const keyBytes = 100
	quarter := max(1, bytes/(keyBytes+r.Elements*r.bytes)/4)
	before, err := r.fill(ctx, s, 0, quarter)
	if err != nil {
		return 0, err
	}
	after, err := r.fill(ctx, s, quarter, 3*quarter)
	if err == nil && after <= before {
		err = fmt.Errorf("resident memory has not grown: %.0f bytes, then %.0f", before, after)
	}
	return (after - before) / float64(3*quarter), err
}

// fill adds keys, and returns the resident memory after the server has returned its free memory to the system.
func (r Row) fill(ctx context.Context, s *server.Server, firstKey, keys int) (float64, error) {
	if err := load.Each(ctx, s.Addr, keys*r.Elements/r.perRequest, r.requests(firstKey)); err != nil {
		return 0, err
	}
	reply, err := client.Ask(ctx, s.Addr, nil, []string{"MEMORY", "PURGE"})
	if err != nil {
		return 0, err
	}
	if reply.IsError() {
		return 0, fmt.Errorf("MEMORY PURGE: %s", reply.Str)
	}
	if err := waitUntilIdle(ctx, s); err != nil { // Foxtail purges in the background
		return 0, err
	}
	bytes, err := s.RSS()
	return float64(bytes), err
}

func waitUntilIdle(ctx context.Context, s *server.Server) error {
	const interval, busyMax = 400 * time.Millisecond, 8 * time.Millisecond
	for last := -interval; ; {
		used, err := s.CPU()
		if err != nil || used-last < busyMax {
			return err
		}
		last = used
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(interval):
		}
	}
}
