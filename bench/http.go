package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// restNode is a node in memory, with its rest-port and the token of a user.
type restNode struct {
	*server.Server
	rest, token string
}

func (b *bench) startREST(ctx context.Context) (restNode, error) {
	ports, err := b.fleet.Ports(1)
	if err != nil {
		return restNode{}, err
	}
	s, err := b.fleet.StartFoxtail(ctx, "--appendonly", "no", "--rest-port", strconv.Itoa(ports[0]),
		"--maxclients", "10100")
	n := restNode{Server: s, rest: server.Local(ports[0])}
	if err == nil {
		_, err = s.Ask(ctx, "ACL", "SETUSER", "web", "on", ">secret", "~*", "&*", "+@all")
	}
	if err == nil {
		n.token, err = s.Ask(ctx, "ACL", "RESTTOKEN", "web", "secret")
	}
	return n, err
}

// dial opens one connection per client: to the Redis port if request is encoded in RESP, and otherwise to the HTTP
// port.
func (n restNode) dial(ctx context.Context, clients int, request []byte) ([]load.Exchange, func(), error) {
	if request[0] == '*' {
		return load.DialExchanges(ctx, clients, n.Addr)
	}
	return load.DialExchanges(ctx, clients, n.rest)
}

// measureHTTP compares HTTP requests with the equivalent RESP requests, in alternating rounds on the same node.
func measureHTTP(ctx context.Context, b *bench) error {
	node, err := b.startREST(ctx)
	if err != nil {
		return err
	}

	byHTTP := func(line string, body []byte) []byte { return load.HTTPRequest(line, node.token, body) }
	small, large := strings.Repeat("x", 64), bytes.Repeat([]byte("x"), 16<<20)
	set, get := client.AppendCommand(nil, "SET", "key", small), client.AppendCommand(nil, "GET", "key")
	setLarge := client.AppendCommand(nil, []byte("SET"), []byte("large"), large)
	for _, x := range []struct {
		name, unit  string
		goal        report.Goal
		http, plain []byte
		read        func(context.Context, *bench, restNode, []byte) (float64, error)
	}{
		{"SET by POST /: processor time", "µs", report.Goal{},
			byHTTP("POST /", []byte(`["set","key","`+small+`"]`)), set, costOf},
		{"GET by POST /: processor time", "µs", atMost(2, 0), byHTTP("POST /", []byte(`["get","key"]`)), get, costOf},
		{"GET /kv/: processor time", "µs", atMost(2, 0), byHTTP("GET /kv/key", nil), get, costOf},
		{"16 MB by PUT: the longest wait of another client", "ms", atMost(1, 0),
			byHTTP("PUT /kv/large", large), setLarge, waitBeside},
		{"16 MB in JSON: the longest wait of another client", "ms", atMost(1, 0),
			byHTTP("POST /", fmt.Appendf(nil, `["set","large","%s"]`, large)), setLarge, waitBeside},
		{"10,000 silent streams: memory of each", "B", report.Goal{},
			byHTTP("GET /subscribe/news", nil), client.AppendCommand(nil, "SUBSCRIBE", "news"), memoryOfStreams},
	} {
		var readings [2][]float64
		for range b.rounds {
			for i, request := range [][]byte{x.http, x.plain} {
				v, err := x.read(ctx, b, node, request)
				if err != nil {
					return fmt.Errorf("%s: %w", x.name, err)
				}
				readings[i] = append(readings[i], v)
			}
		}

		ours, plain := report.Median(readings[0]), report.Median(readings[1])
		b.row(report.Row{Name: x.name, Value: ours / plain, Unit: "x", Goal: x.goal,
			Ours: report.Amount(ours, x.unit), Theirs: "Redis protocol " + report.Amount(plain, x.unit)})
	}
	return nil
}

// costOf sends request repeatedly from 50 clients, and returns the node's CPU time per request in µs.
func costOf(ctx context.Context, b *bench, node restNode, request []byte) (float64, error) {
	conns, end, err := node.dial(ctx, 50, request)
	defer end()
	before, errBefore := node.CPU()
	if err = errors.Join(err, errBefore); err != nil {
		return 0, err
	}
	r, err := load.Closed{Requests: int(100_000 * b.reading / time.Second)}.Repeat(conns, request)
	after, errAfter := node.CPU()
	return micros(after-before) / float64(r.Ops), errors.Join(err, errAfter)
}

// waitBeside returns the worst GET latency of one client, in ms, while another client sends request. The result is the
// median of nine trials.
func waitBeside(ctx context.Context, _ *bench, node restNode, request []byte) (float64, error) {
	get := client.AppendCommand(nil, "GET", "key")
	sender, end, err := node.dial(ctx, 1, request)
	defer end()
	other, endOther, errOther := node.dial(ctx, 1, get)
	defer endOther()
	if err = errors.Join(err, errOther); err != nil {
		return 0, err
	}
	var longest [9]float64
	for i := range longest {
		done := make(chan error, 1)
		go func() { done <- sender[0].Do(request) }()
		for len(done) == 0 && err == nil {
			began := time.Now()
			err = other[0].Do(get)
			longest[i] = max(longest[i], micros(time.Since(began))/1000)
		}
		if err = errors.Join(err, <-done); err != nil {
			return 0, err
		}
	}
	return report.Median(longest[:]), nil
}

// memoryOfStreams returns by how many bytes a new node grows for each of 10,000 subscribers.
func memoryOfStreams(ctx context.Context, b *bench, _ restNode, request []byte) (float64, error) {
	const clients = 10_000
	node, err := b.startREST(ctx)
	if err != nil {
		return 0, err
	}
	before, errBefore := node.RSS()
	conns, end, err := node.dial(ctx, clients, request)
	defer end()
	for i := 0; i < len(conns) && err == nil; i++ {
		err = conns[i].Do(request)
	}
	after, errAfter := node.RSS()
	return float64(after-before) / clients, errors.Join(errBefore, err, errAfter, node.Kill())
}
