package sharded

import (
	"fmt"
	"regexp"

	"github.com/laurocaetano/foxtail/engine/transcript"
)

// monitor is a connection in MONITOR.
type monitor struct {
	*conn
	shown map[string]bool // the SET commands that the monitor has shown
}

// startMonitors gives each node a monitor in some scripts.
func (r *run) startMonitors() {
	if !r.script.oneIn(4) || isLeftOut("monitor") {
		return
	}
	for _, s := range r.sides() {
		for _, n := range s.cluster.nodes {
			s.monitors[n] = &monitor{dial(r.t, n), map[string]bool{}}
			s.monitors[n].must("MONITOR")
		}
	}
}

var monitoredSet = regexp.MustCompile(`"SET" "\S+" "\d+"$`)

// await waits until the monitor has shown each successful SET among calls that a client of its node has made.
func (m *monitor) await(calls []call) {
	for _, c := range calls {
		if c.is("EXEC") {
			for i, reply := range c.reply.Elems {
				m.await([]call{{command: c.queued[i].command, reply: reply}})
			}
		}
		if !c.is("SET") || c.reply.Kind != transcript.Status || string(c.reply.Str) != "OK" ||
			!cachedKey.MatchString(c.command[1]) {
			continue
		}
		for text := fmt.Sprintf(`"SET" %q %q`, c.command[1], c.command[2]); !m.shown[text]; {
			line := m.read("the line of MONITOR for " + text).Str
			m.shown[string(monitoredSet.Find(line[max(0, len(line)-100):]))] = true
		}
	}
}
