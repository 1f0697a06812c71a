package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/resp/client"
)

// mixedPairs is the number of times that one pipeline repeats the pair of a SET and another command.
const mixedPairs = 300

// measureMixed compares pipelines that alternate SET and other commands with pipelines of only SET, on durable nodes.
// Client libraries that multiplex a whole process over one connection send such mixed pipelines.
func measureMixed(ctx context.Context, b *bench) error {
	one, three, _, err := b.durable(ctx)
	if err != nil {
		return err
	}
	follower := at("a follower of three", three[0])
	if three[0].Raft(ctx)["role"] == "leader" {
		follower = at(follower.name, three[1])
	}

	for _, who := range []contender{one, follower} {
		for _, x := range []struct {
			commands string
			most     float64
		}{
			{"PUBLISH news 1", 2}, {"CLIENT ID", 2}, {"WAIT 0 0", 2},
			{"EVAL return(redis.call('SET',KEYS[1],1)) 1 b", 2}, {"MULTI|SET b 1|EXEC", 3},
		} {
			name, _, _ := strings.Cut(x.commands, " ")
			row := report.Row{Name: fmt.Sprintf("SET with %s, %s", name, who.name), Goal: atMost(x.most, 0), Unit: "x"}
			row.Err = b.compareMixed(ctx, who.addr, x.commands, &row)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			b.row(row)
		}
	}
	return nil
}

// compareMixed alternately times a pipeline that mixes SET with the given commands and a pipeline of only SET, and
// stores the ratio in row. It runs many rounds because each takes only about a millisecond.
func (b *bench) compareMixed(ctx context.Context, addr, commands string, row *report.Row) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var ms [2][]float64
	for range 20 * b.rounds {
		for i, second := range []string{commands, "SET b 1"} {
			took, err := timePipeline(conn, "SET a 1|"+second)
			if err != nil {
				return err
			}
			ms[i] = append(ms[i], took.Seconds()*1000)
		}
	}
	mixed, plain := report.Median(ms[0]), report.Median(ms[1])
	row.Value, row.Ours, row.Theirs = mixed/plain, report.Amount(mixed, "ms"), report.Amount(plain, "ms")
	return nil
}

// timePipeline sends commands, which are separated by |, mixedPairs times with one write, and waits for all replies.
func timePipeline(conn net.Conn, commands string) (time.Duration, error) {
	var once []byte
	lines := strings.Split(commands, "|")
	for _, line := range lines {
		once = client.AppendCommand(once, strings.Fields(line)...)
	}
	requests, replies := bytes.Repeat(once, mixedPairs), bufio.NewReaderSize(conn, 64<<10)
	began := time.Now()
	if _, err := conn.Write(requests); err != nil {
		return 0, err
	}
	for range mixedPairs * len(lines) {
		v, err := client.ReadReply(replies, 0)
		if err == nil && v.IsError() {
			err = errors.New(v.Str)
		}
		if err != nil {
			return 0, err
		}
	}
	return time.Since(began), nil
}
