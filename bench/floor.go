package main

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"

	"github.com/laurocaetano/foxtail/bench/server"
)

// measureFloor compares the CPU time of SET on three durable nodes with that of internal/floor, which only exchanges
// the messages and syncs. The floor parses and stores nothing, and both CPU times are sums over three processes.
//
// No single cost explains the distance from the floor. In version 0.6, a lone SET spends 21 % of its CPU time in
// fdatasync, 19 % on sockets, 16 % in package cluster, 10 % in epoll and 10 % in the Raft library. With 50 clients, the
// kernel takes about 63 %, and no Go package takes more than a tenth.
func measureFloor(ctx context.Context, b *bench) error {
	floor, err := b.startFloor(ctx)
	if err != nil {
		return err
	}
	nodes, err := b.fleet.StartThree(ctx)
	if err != nil {
		return err
	}
	ours, keys := at(foxtail, nodes...), smallKeys(b.keys/5+1)
	if err := keys.load(ctx, ours); err != nil {
		return err
	}

	for _, c := range []struct {
		name    string
		clients int
		goal    float64
	}{{"SET, 1 client", 1, 1.5}, {"SET, 50 clients", 50, 1.35}} {
		out, err := b.repeat(ctx, c.name, c.clients,
			side{contender: ours, operation: keys.set}, side{contender: floor, operation: keys.set})
		if err != nil {
			return err
		}

		row := ratioRow(c.name+": CPU time relative to the floor", atMost(c.goal, 0), "ns",
			ours, out.of(ours, serverCPU), floor, out.of(floor, serverCPU))
		row.Noise = out.noise
		b.row(row)
	}
	return nil
}

// startFloor builds internal/floor, and starts two followers and their leader.
func (b *bench) startFloor(ctx context.Context) (floor contender, err error) {
	dir, err := b.fleet.Dir()
	if err != nil {
		return floor, err
	}
	const source = "github.com/laurocaetano/foxtail/bench/internal/floor"
	binary := filepath.Join(dir, "floor")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", binary, source).CombinedOutput(); err != nil {
		return floor, fmt.Errorf("building the floor: %w\n%s", err, out)
	}

	ports, err := b.fleet.Ports(3)
	if err != nil {
		return floor, err
	}
	leader, first, second := server.Local(ports[0]), server.Local(ports[1]), server.Local(ports[2])
	floor = contender{name: "floor", addr: leader}
	// A process listens on its first argument. The leader starts last, because it dials its followers at once.
	for _, args := range [][]string{{first}, {second}, {leader, first, second}} {
		if dir, err = b.fleet.Dir(); err != nil {
			return floor, err
		}
		p, err := b.fleet.Start(dir, binary, args...)
		if err != nil {
			return floor, err
		}
		floor.processes = append(floor.processes, p)

		err = await(ctx, func() error {
			conn, err := net.Dial("tcp", args[0])
			if err != nil {
				return err
			}
			return conn.Close()
		})
		if err != nil {
			return floor, err
		}
	}
	return floor, nil
}
