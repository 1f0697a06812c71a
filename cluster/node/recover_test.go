package node

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// The recovery of a stopped node replays a long script according to the verdict that follows in the log. A killed
// script leaves no writes, and a kept or undecided script leaves all its writes.
func TestRecoveryHonorsLongScriptVerdicts(t *testing.T) {
	for _, c := range []struct {
		verdict engine.Verdict
		keys    int
	}{{engine.Keep, 2}, {engine.Kill, 0}, {engine.Undecided, 2}} {
		m := &replayMachine{machine{engine: newShardEngine(1, engine.Level), opening: true}}
		m.longScriptSteps = 1000
		script := []byte("redis.call('set','a',1) for i=1,100000 do end redis.call('set','b',1)")
		var run []cluster.Entry
		add := func(b *engine.BatchWriter) {
			i := uint64(len(run) + 1)
			run = append(run, cluster.Entry{Index: i, Term: 1, UnixMs: int64(i), Seed: i, Data: b.Bytes()})
		}
		var first, second engine.BatchWriter
		first.Command(0, [][]byte{[]byte("EVAL"), script, []byte("0")})
		add(&first)
		if c.verdict != engine.Undecided {
			second.Decide(engine.LongScript{Entry: 1}, c.verdict)
			add(&second)
		}
		for i := range run {
			m.Foresee(run[i].Data)
		}
		for i := range run {
			if err := m.Apply(run[i : i+1]); err != nil {
				t.Fatal(err)
			}
		}
		keys := 0
		for _, db := range m.engine.Stats().DBs {
			keys += db.Keys
		}
		if keys != c.keys {
			t.Errorf("verdict %v: %d keys, not %d", c.verdict, keys, c.keys)
		}
	}
}

// A node that has just become reachable drops the first connection. askWho must still get its reply, or an empty
// replacement would count as a hanging member, and prevent the recovery.
func TestProbeAsksAfterTheAddressAcceptsConnections(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for isFirst := true; ; isFirst = false {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			if !isFirst { // If these calls fail, askWho returns an error, which fails the test.
				_, _ = io.WriteString(conn, "$2\r\n{}\r\n")
				_, _ = io.Copy(io.Discard, conn)
			}
			conn.Close()
		}
	}()
	if said, err := askWho(l.Addr().String(), nil); string(said) != "{}" || err != nil {
		t.Errorf("askWho returns %q and %v, want the node's reply", said, err)
	}
}

func TestRecoveryReportNamesACopy(t *testing.T) {
	state := newShardEngine(1, engine.Level)
	report := describeRecovery(cluster.SurvivorState{Voter: true, CopyOf: "fox1:/data"}, state, time.Now())
	if !strings.Contains(report, "is a copy of fox1:/data") || !strings.Contains(report, "add --new-cluster") {
		t.Errorf("the report does not name the original and the flag:\n%s", report)
	}

	report = describeRecovery(cluster.SurvivorState{Voter: true}, state, time.Now())
	if strings.Contains(report, "RISK") {
		t.Errorf("the report on an original directory names a risk:\n%s", report)
	}
}
