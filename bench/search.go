package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// articleSchema has three tags and two numbers, of the fields that appendArticle sets.
const articleSchema = " SCHEMA brand TAG shelf TAG colour TAG price NUMERIC stock NUMERIC"

// appendArticle appends an HSET that gives document i random field values. The brand is one of 100.
func appendArticle(buf []byte, i int) []byte {
	return client.AppendCommand(buf, "HSET", documentKey(i), "brand", "b"+strconv.Itoa(rand.IntN(100)),
		"shelf", "s"+strconv.Itoa(rand.IntN(20)), "colour", "c"+strconv.Itoa(rand.IntN(8)),
		"price", strconv.Itoa(rand.IntN(10000)), "stock", strconv.Itoa(rand.IntN(100)))
}

// articles starts a node and loads n hashes. Unless prefix is empty, it first creates a search index over the keys
// with that prefix.
func (b *bench) articles(ctx context.Context, n int, prefix string, directives ...string) (*server.Server, error) {
	node, err := b.fleet.StartFoxtail(ctx, directives...)
	if err == nil && prefix != "" {
		_, err = node.Ask(ctx, strings.Fields("FT.CREATE articles PREFIX 1 "+prefix+articleSchema)...)
	}
	if err == nil {
		err = load.Each(ctx, node.Addr, n, appendArticle)
	}
	return node, err
}

// measureSearch measures a search index over hashes on one in-memory node: the overhead per write, the query latency,
// and the delay that long queries cause for other clients.
func measureSearch(ctx context.Context, b *bench) error {
	var all []contender
	// Each pair is a name and the key prefix of the node's index. The empty prefix means no index.
	for _, who := range [][2]string{{"with an index", "doc:"}, {"with one of other keys", "other:"}, {"without", ""}} {
		node, err := b.articles(ctx, b.keys, who[1], "--appendonly", "no")
		if err != nil {
			return err
		}
		all = append(all, at(who[0], node))
	}
	out, err := b.costs(ctx, "HSET", all, func(_ contender, buf []byte, _ int) []byte {
		return appendArticle(buf, rand.IntN(b.keys))
	})
	if err != nil {
		return err
	}
	for _, who := range all[:2] {
		b.row(out.costRow("HSET of five fields, "+who.name, report.Goal{}, who, all[2]))
	}
	return errors.Join(b.shortQueries(ctx, all[0]), b.longQueries(ctx, all[0]))
}

// shortQueries measures one client's latency for FT.SEARCH queries that filter by one brand and a tenth of the price
// range, and return ten results.
func (b *bench) shortQueries(ctx context.Context, node contender) error {
	for _, order := range []string{"", " SORTBY price"} {
		r, err := load.One(ctx, node.addr, func(buf []byte, rnd *rand.Rand) []byte {
			low := rnd.IntN(9000)
			query := fmt.Sprintf("@brand:{b%d} @price:[%d (%d]", rnd.IntN(100), low, low+1000)
			words := append([]string{"FT.SEARCH", "articles", query}, strings.Fields(order)...)
			return client.AppendCommand(buf, words...)
		}, 2*b.reading)
		if err != nil {
			return err
		}
		b.row(report.Row{
			Name: fmt.Sprintf("a tag and a range over %s documents%s: p50", report.Count(float64(b.keys)), order),
			Goal: atMost(0.5, 0), Value: millis(r.P(50)), Unit: "ms", Ours: extremes(r),
		})
	}
	return nil
}

// longQueries compares GET latency while another client runs searches over all documents with GET latency while that
// client runs KEYS.
func (b *bench) longQueries(ctx context.Context, node contender) error {
	if err := b.fill(ctx, node); err != nil {
		return err
	}
	search, keys := node, node
	search.name, keys.name = "beside queries", "beside KEYS"
	requests := map[string][]byte{
		search.name: client.AppendCommand(nil, strings.Fields("FT.SEARCH articles * SORTBY price LIMIT 0 5000")...),
		keys.name:   client.AppendCommand(nil, "KEYS", "doc:*"),
	}
	_, out, err := b.open(ctx, "long queries", []contender{search, keys}, func(who contender) (load.Result, error) {
		again := func(_ context.Context, c net.Conn, _ int) error { return repeat(c, requests[who.name], 1) }
		return b.during(ctx, attack{who.name, again}, who.addr, b.keys)
	})
	if err != nil {
		return err
	}
	row := ratioRow("p99 of GET beside long queries", atMost(1, 0), "ms",
		search, out.of(search, "p99 %"), keys, out.of(keys, "p99 %"))
	row.Noise = out.noise
	b.row(row)
	return nil
}

// measureSearchStart measures the time from a node's restart to its first FT.SEARCH reply, which needs the complete
// index. The baseline is the time to the first read on a node with the same keys and no index.
func measureSearchStart(ctx context.Context, b *bench) error {
	n, seconds := b.size(b.keys, 10_000_000), [2]float64{}
	for i, prefix := range []string{"doc:", ""} {
		node, err := b.articles(ctx, n, prefix)
		if err == nil {
			_, err = node.Ask(ctx, "RAFT", "SNAPSHOT", "NOW")
		}
		if err == nil {
			err = node.Kill()
		}
		if err != nil {
			return err
		}

		began, first := time.Now(), [][]string{{"FT.SEARCH", "articles", "*", "LIMIT", "0", "0"}, {"DBSIZE"}}[i]
		if err := errors.Join(node.Process.Start(), node.Ready(ctx)); err != nil {
			return err
		}
		reply, err := client.Ask(ctx, node.Addr, nil, first)
		seconds[i] = time.Since(began).Seconds()

		// FT.SEARCH returns the count as the first element of an array, and DBSIZE returns only the count.
		if len(reply.Elems) > 0 {
			reply = reply.Elems[0]
		}
		if err == nil && reply.Int != int64(n) {
			err = fmt.Errorf("%s counts %d of %d documents", first[0], reply.Int, n)
		}
		if err = errors.Join(err, b.fleet.Stop()); err != nil {
			return err
		}
	}

	b.row(ratioRow(fmt.Sprintf("start with %s indexed hashes", report.Count(float64(n))), report.Goal{}, "s",
		contender{name: foxtail}, seconds[:1], contender{name: "without an index"}, seconds[1:]))
	return nil
}
