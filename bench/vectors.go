package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	vectorDimensions = 128
	vectorGroups     = 500
	vectorsPipelined = 16 // VADD commands per pipeline, enough to outpace the leader's graph building
)

// vectorMaker makes up vectors that lie around the centers of some groups, as embeddings do.
type vectorMaker [vectorGroups][vectorDimensions]float32

func newVectorMaker() *vectorMaker {
	m := &vectorMaker{}
	for g := range m {
		for i := range m[g] {
			m[g][i] = float32(rand.NormFloat64())
		}
	}
	return m
}

// blob returns a new random vector in the FP32 format: little-endian float32 values.
func (m *vectorMaker) blob() string {
	b := make([]byte, 0, 4*vectorDimensions)
	for _, x := range &m[rand.IntN(vectorGroups)] {
		b = binary.LittleEndian.AppendUint32(b, math.Float32bits(x+rand.Float32()*2-1))
	}
	return string(b)
}

func (m *vectorMaker) appendAdd(buf []byte, i int) []byte {
	return client.AppendCommand(buf, "VADD", "vectors", "FP32", m.blob(), strconv.Itoa(i))
}

// measureVectors measures GET latency while other clients replace and search vectors at full speed and the node
// updates its HNSW graph. The baseline is GET latency during KEYS. Each case has its own node, because graph building
// continues after the clients stop.
func measureVectors(ctx context.Context, b *bench) error {
	var all []contender
	for _, name := range []string{"beside vectors", "beside KEYS"} {
		node, err := b.fleet.StartFoxtail(ctx, "--appendonly", "no", "--vector-set-links-from", "1000")
		if err != nil {
			return err
		}
		all = append(all, at(name, node))
	}
	vectors, keys := all[0], all[1]

	m, n := newVectorMaker(), max(2000, b.keys/10)
	began := time.Now()
	if err := errors.Join(load.Each(ctx, vectors.addr, n, m.appendAdd), awaitLinks(ctx, vectors.addr)); err != nil {
		return err
	}
	b.row(report.Row{
		Name:  fmt.Sprintf("add and link %s vectors of %d dimensions", report.Count(float64(n)), vectorDimensions),
		Value: time.Since(began).Seconds(), Unit: "s",
	})

	if err := b.fill(ctx, all...); err != nil {
		return err
	}
	_, out, err := b.open(ctx, "vectors", all, func(who contender) (load.Result, error) {
		if who.name == vectors.name {
			r, err := b.besideVectors(ctx, who.addr, m, n)
			return r, errors.Join(err, awaitLinks(ctx, who.addr))
		}
		again := func(_ context.Context, c net.Conn, _ int) error {
			return repeat(c, client.AppendCommand(nil, "KEYS", "*"), 1)
		}
		return b.during(ctx, attack{who.name, again}, who.addr, b.keys)
	})
	if err != nil {
		return err
	}

	row := ratioRow("p99 of GET while vectors are searched, added and linked", atMost(1, 0), "ms",
		vectors, out.of(vectors, "p99 %"), keys, out.of(keys, "p99 %"))
	row.Noise = out.noise
	b.row(row)
	return nil
}

// besideVectors measures GET latency while one client replaces vectors and another runs approximate and exact vector
// searches.
func (b *bench) besideVectors(ctx context.Context, addr string, m *vectorMaker, n int) (load.Result, error) {
	const different = 256 // number of distinct requests prepared for each client
	var adds, searches [][]byte
	for i := range different {
		var add []byte
		for range vectorsPipelined {
			add = m.appendAdd(add, rand.IntN(n))
		}
		search := []string{"VSIM", "vectors", "FP32", m.blob()}
		if i%8 == 0 {
			// TRUTH requests an exact search.
			search = append(search, "TRUTH")
		}
		adds, searches = append(adds, add), append(searches, client.AppendCommand(nil, search...))
	}

	searcher, err := net.Dial("tcp", addr)
	if err != nil {
		return load.Result{}, err
	}
	ended := make(chan error, 2)
	go func() { ended <- inTurn(searcher, searches, 1) }()

	add := func(_ context.Context, c net.Conn, _ int) error {
		ended <- inTurn(c, adds, vectorsPipelined)
		return nil
	}
	r, err := b.during(ctx, attack{"VADD", add}, addr, b.keys)

	// Both clients run until their connections are closed, so net.ErrClosed is their normal end.
	searcher.Close()
	for i := 0; i < cap(ended) && err == nil; i++ {
		if end := <-ended; !errors.Is(end, net.ErrClosed) {
			err = end
		}
	}
	return r, err
}

// inTurn cycles through requests until an error occurs, and reads the given number of replies after each request.
func inTurn(c net.Conn, requests [][]byte, replies int) error {
	for i, in := 0, load.NewReader(c); ; i++ {
		if _, err := c.Write(requests[i%len(requests)]); err != nil {
			return err
		}
		for range replies {
			if err := in.Skip(); err != nil {
				return err
			}
		}
	}
}

// awaitLinks waits until the server has inserted every vector of the benchmark's set into the HNSW graph.
func awaitLinks(ctx context.Context, addr string) error {
	for {
		info, err := client.Ask(ctx, addr, nil, []string{"VINFO", "vectors"})
		if err != nil || info.Field("links-pending").Int == 0 {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
}
