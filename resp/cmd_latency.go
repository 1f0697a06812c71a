package resp

import (
	"fmt"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

var _ = sessionCommand("latency|help", 2, anytime, cmdHelp)
var _ = sessionCommand("latency|latest", 2, admin, cmdLatencyLatest)

func cmdLatencyLatest(c *Conn, _ [][]byte, r engine.Reply) {
	events := c.srv.meter.latency.Events()
	r.Array(len(events))
	for _, event := range events {
		spikes := c.srv.meter.latency.Spikes(event)
		last := spikes.Last[len(spikes.Last)-1]
		r.Array(4)
		r.BulkString(event)
		r.Int(last.UnixSec)
		r.Int(last.Ms)
		r.Int(spikes.WorstMs)
	}
}

var _ = sessionCommand("latency|history", 3, admin, cmdLatencyHistory)

func cmdLatencyHistory(c *Conn, args [][]byte, r engine.Reply) {
	spikes := c.srv.meter.latency.Spikes(string(args[2]))
	if spikes == nil {
		r.Array(0)
		return
	}
	r.Array(len(spikes.Last))
	for _, spike := range spikes.Last {
		r.Array(2)
		r.Int(spike.UnixSec)
		r.Int(spike.Ms)
	}
}

var _ = sessionCommand("latency|reset", -2, admin, cmdLatencyReset)

func cmdLatencyReset(c *Conn, args [][]byte, r engine.Reply) {
	events := make([]string, 0, len(args))
	for _, a := range args[2:] {
		events = append(events, string(a))
	}
	r.Int(int64(c.srv.meter.latency.Reset(events...)))
}

var _ = sessionCommand("latency|graph", 3, admin, cmdLatencyGraph)

func cmdLatencyGraph(c *Conn, args [][]byte, r engine.Reply) {
	event := string(args[2])
	s := c.srv.meter.latency.Spikes(event)
	if s == nil {
		r.Err(errorLine(fmt.Sprintf("ERR No samples available for event '%s'", truncateArg(args[2]))))
		return
	}
	r.Verbatim("txt", []byte(s.Graph(event, c.srv.now.UnixMs/1000)))
}

var _ = sessionCommand("latency|doctor", 2, admin, cmdLatencyDoctor)

func cmdLatencyDoctor(c *Conn, _ [][]byte, r engine.Reply) {
	r.Verbatim("txt", []byte(c.srv.meter.latency.Report(c.srv.now.UnixMs/1000)))
}

var _ = sessionCommand("latency|histogram", -2, admin, cmdLatencyHistogram)

// cmdLatencyHistogram implements LATENCY HISTOGRAM. For each command it replies with cumulative call counts, in
// buckets whose bounds are powers of two in microseconds.
func cmdLatencyHistogram(c *Conn, args [][]byte, r engine.Reply) {
	var used []*command
	add := func(cmd *command) {
		if cmd.stats.Times.Total() > 0 {
			used = append(used, cmd)
		}
	}

	t := c.srv.table
	if len(args) == 2 {
		t.each(add)
	}
	for _, name := range args[2:] {
		if cmd := t.named(name); cmd != nil {
			t.each(func(sub *command) { // Include the command's subcommands.
				if sub == cmd || strings.HasPrefix(sub.name, cmd.name+"|") {
					add(sub)
				}
			})
		}
	}

	r.Map(len(used))
	for _, cmd := range used {
		r.BulkString(cmd.name)
		r.Map(2)
		r.BulkString("calls")
		r.Int(int64(max(cmd.stats.Calls, cmd.stats.Times.Total()))) // a call may have begun before CONFIG RESETSTAT

		r.BulkString("histogram_usec")
		buckets := cmd.stats.Times.ByUsec()
		r.Map(len(buckets))
		// Each bucket is a pair of its bound and its cumulative count.
		for _, b := range buckets {
			r.Int(int64(b[0]))
			r.Int(int64(b[1]))
		}
	}
}
