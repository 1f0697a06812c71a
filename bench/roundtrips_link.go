package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/precise"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

// oneWayLinksMax bounds the one-way links between three nodes and to the echo server.
const oneWayLinksMax = 14

// longLinks are proxies on loopback that delay all bytes by half of a round-trip time in each direction.
type longLinks struct {
	roundTrip atomic.Int64 // a time.Duration
	running   sync.WaitGroup
}

// newLongLinks raises GOMAXPROCS until close is called, because each link keeps a processor while it delays a message.
// Without a free processor, the other links would read their messages up to half a round trip late, and that time would
// count as the latency of the nodes.
func newLongLinks() *longLinks {
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + oneWayLinksMax)
	return &longLinks{}
}

// close waits for the proxies to end, and restores GOMAXPROCS. REQUIRES: the contexts of the proxies have ended.
func (l *longLinks) close() {
	l.running.Wait()
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) - oneWayLinksMax)
}

// serve handles each connection to a new port of 127.0.0.1 until ctx ends, and returns the port.
func (l *longLinks) serve(ctx context.Context, handle func(net.Conn)) (port int, err error) {
	listener, err := net.Listen("tcp", server.Local(0))
	if err != nil {
		return 0, err
	}
	context.AfterFunc(ctx, func() { listener.Close() })
	l.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return // the listener was closed
			}
			l.running.Go(func() {
				defer conn.Close()
				defer context.AfterFunc(ctx, func() { conn.Close() })()
				handle(conn)
			})
		}
	})
	return listener.Addr().(*net.TCPAddr).Port, nil
}

// proxy returns a port whose connections lead to the port target, with the delay.
func (l *longLinks) proxy(ctx context.Context, target int) (port int, err error) {
	return l.serve(ctx, func(from net.Conn) {
		to, err := net.Dial("tcp", server.Local(target))
		if err != nil {
			return // the node has not started yet, and its peer dials again
		}
		l.running.Go(func() { l.carry(from, to) })
		l.carry(to, from)
	})
}

// carry copies one direction of a connection, and closes the destination when the source ends.
// It delays all data by half of the simulated round-trip time.
func (l *longLinks) carry(from, to net.Conn) {
	type packet struct {
		due  time.Time
		data []byte
	}
	line := make(chan packet, 1024)
	defer close(line)
	l.running.Go(func() {
		defer to.Close()
		for p := range line {
			precise.SleepUntil(p.due)
			if _, err := to.Write(p.data); err != nil {
				// Closing the source ends the reading loop. This loop keeps draining line, so that the reader cannot
				// block.
				from.Close()
			}
		}
	})

	for buf := make([]byte, 64<<10); ; {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		line <- packet{time.Now().Add(time.Duration(l.roundTrip.Load()) / 2), bytes.Clone(buf[:n])}
	}
}

// echo returns a port that sends all bytes back through a proxy.
func (l *longLinks) echo(ctx context.Context) (port int, err error) {
	port, err = l.serve(ctx, func(c net.Conn) { _, _ = io.Copy(c, c) }) // a failure shows at the other end
	if err != nil {
		return 0, err
	}
	return l.proxy(ctx, port)
}

// measureRoundTrip returns the median time in ms that a byte takes through a proxy and back.
func (l *longLinks) measureRoundTrip(ctx context.Context, d time.Duration) (float64, error) {
	port, err := l.echo(ctx)
	if err != nil {
		return 0, err
	}
	conn, err := net.Dial("tcp", server.Local(port))
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	one := []byte{0}
	times, err := timeEach(d, 0, func() error {
		_, writeErr := conn.Write(one)
		_, readErr := conn.Read(one)
		return errors.Join(writeErr, readErr)
	})
	return report.Median(times), err
}

// startThree starts three durable nodes that reach each other through proxies, and returns them, the leader first.
// Their syncs take longer by syncDelay on average.
func (l *longLinks) startThree(ctx context.Context, fleet *server.Fleet, syncDelay time.Duration) ([]*server.Server, error) {
	busPorts, err := fleet.Ports(3)
	if err != nil {
		return nil, err
	}

	var nodes []*server.Server
	for i, bus := range busPorts {
		announced, err := l.proxy(ctx, bus)
		if err != nil {
			return nil, err
		}
		percent := [...]int64{100, 95, 105}[i] // Equal disks would stay in step, which real disks do not.
		args := []string{"--cluster-port", strconv.Itoa(bus), "--cluster-announce-bus-port", strconv.Itoa(announced),
			"--debug-sync-delay", strconv.FormatInt(syncDelay.Microseconds()*percent/100, 10),
			"--failover-hold", "30000"} // an election on a busy machine must not end the run
		if len(nodes) > 0 {
			args = append(args, "--join", nodes[0].Addr)
		}
		node, err := fleet.StartFoxtail(ctx, args...)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, node)
	}
	for i, node := range nodes {
		if err := node.Joined(ctx, len(nodes)); err != nil {
			return nil, err
		}
		if node.Raft(ctx)["role"] == "leader" {
			nodes[0], nodes[i] = nodes[i], nodes[0]
		}
	}
	return nodes, nil
}
