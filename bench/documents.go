package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// measureDocuments measures the memory use of JSON documents and the cost of updating one field, on a single in-memory
// node.
func measureDocuments(ctx context.Context, b *bench) error {
	for _, kind := range []struct {
		name string
		text func(i int) string
	}{{"a product", product}, {"a message of a chat", message}} {
		if err := b.weighDocuments(ctx, kind.name, kind.text); err != nil {
			return err
		}
	}
	return b.changeFields(ctx)
}

func product(i int) string {
	return fmt.Sprintf(`{"id":%d,"name":"Lamp number %d","brand":"maker%d","category":"shelf%d","price":%d.%02d,`+
		`"inStock":%t,"tags":["new","home"],"dimensions":{"width":%d,"height":%d}}`,
		i, i, i%100, i%20, i%500, i%100, i%3 > 0, i%90, i%70)
}

func message(i int) string {
	return fmt.Sprintf(`{"messageId":"m-%012d","conversationId":"c-%08d","role":"assistant","content":%q,`+
		`"createdAt":%d,"metadata":{"model":"small","temperature":0.7,"finishReason":"stop",`+
		`"usage":{"promptTokens":%d,"completionTokens":%d}}}`,
		i, i/20, strings.Repeat("Some words of a reply. ", 5), 1_700_000_000+i, i%4000, i%500)
}

func documentKey(i int) string { return "doc:" + strconv.Itoa(i) }

// weighDocuments reports the memory per JSON document, including its key. It compares that memory with the length of
// the JSON text, and with the memory of the same text stored by SET.
func (b *bench) weighDocuments(ctx context.Context, name string, text func(i int) string) error {
	var weights [2]float64
	// The empty word is the place of the key.
	for kind, words := range [][]string{{"JSON.SET", "", "$"}, {"SET", ""}} {
		node, err := b.fleet.StartFoxtail(ctx, "--appendonly", "no")
		if err != nil {
			return err
		}

		before, err := usedMemory(ctx, node)
		if err != nil {
			return err
		}
		if err := load.Each(ctx, node.Addr, b.keys, func(buf []byte, i int) []byte {
			words[1] = documentKey(i)
			return client.AppendCommand(buf, append(words, text(i))...)
		}); err != nil {
			return err
		}
		after, err := usedMemory(ctx, node)
		if err != nil {
			return err
		}

		weights[kind] = (after - before) / float64(b.keys)
		if err := b.fleet.Stop(); err != nil {
			return err
		}
	}

	size := 0.0
	for i := range b.keys {
		size += float64(len(text(i))) / float64(b.keys)
	}

	ours, row := contender{name: foxtail}, "used_memory of "+name+" with its key, compared with "
	b.row(ratioRow(row+"its text", atMost(1, 0), "bytes", ours, weights[:1], contender{name: "text"}, []float64{size}))
	b.row(ratioRow(row+"a string", report.Goal{}, "bytes", ours, weights[:1], contender{name: "SET"}, weights[1:]))
	return nil
}

func usedMemory(ctx context.Context, node *server.Server) (float64, error) {
	info, err := node.Ask(ctx, "INFO", "memory")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(info, "used_memory:")
	figure, _, _ := strings.Cut(rest, "\r")
	return strconv.ParseFloat(figure, 64)
}

// changeFields compares the CPU time of JSON.SET on a random field of a 1 MB document and of a 1 KB document.
func (b *bench) changeFields(ctx context.Context) error {
	node, err := b.fleet.StartFoxtail(ctx, "--appendonly", "no")
	if err != nil {
		return err
	}
	large, small := at("1 MB", node), at("1 KB", node)
	items := map[string]int{large.name: 6000, small.name: 6}
	for key, n := range items {
		list := make([]string, n)
		for i := range list {
			list[i] = product(i)
		}
		if _, err := node.Ask(ctx, "JSON.SET", key, "$", `{"items":[`+strings.Join(list, ",")+`]}`); err != nil {
			return err
		}
	}
	out, err := b.costs(ctx, "JSON.SET", []contender{large, small}, func(who contender, buf []byte, _ int) []byte {
		path := fmt.Sprintf("$.items[%d].dimensions.width", rand.IntN(items[who.name]))
		return client.AppendCommand(buf, "JSON.SET", who.name, path, strconv.Itoa(rand.IntN(1000)))
	})
	if err == nil {
		b.row(out.costRow("JSON.SET of a field in 1 MB", atMost(3, 0), large, small))
	}
	return err
}

// costs measures each server's CPU time per request, by sending b.keys requests in one long pipeline.
func (b *bench) costs(ctx context.Context, cell string, all []contender,
	request func(who contender, buf []byte, i int) []byte) (readings, error) {
	return b.alternate(ctx, cell, all, func(who contender) ([]metric, error) {
		before, err := server.CPU(who.processes)
		if err != nil {
			return nil, err
		}
		each := func(buf []byte, i int) []byte { return request(who, buf, i) }
		if err := load.Each(ctx, who.addr, b.keys, each); err != nil {
			return nil, err
		}
		after, err := server.CPU(who.processes)
		return []metric{{serverCPU, "µs", (after - before).Seconds() * 1e6 / float64(b.keys)}}, err
	})
}

func (r readings) costRow(name string, goal report.Goal, us, them contender) report.Row {
	row := ratioRow("processor time of "+name, goal, "µs", us, r.of(us, serverCPU), them, r.of(them, serverCPU))
	row.Noise = r.noise
	return row
}
