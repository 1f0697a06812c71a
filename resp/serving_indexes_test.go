package resp

import (
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
)

// applyForeign applies a command that another node has proposed.
func (n *observedNode) applyForeign(args ...string) {
	n.t.Helper()
	var words [][]byte
	for _, arg := range args {
		words = append(words, []byte(arg))
	}
	var batch engine.BatchWriter
	batch.Command(0, words)

	n.rep.index++
	entry := engine.Entry{Index: n.rep.index, Term: 1, UnixMs: n.now.UnixMs, Data: batch.Bytes()}
	if err := n.rep.eng.Apply(entry, engine.NoClients); err != nil {
		n.t.Fatal(err)
	}
}

func TestStartingFollowerIsReadyOnlyWithItsIndexes(t *testing.T) {
	tier.Medium(t)
	for name, endWait := range map[string]func(n *observedNode){
		"built": func(n *observedNode) {
			for n.rep.eng.Maintain(16) {
			}
		},
		"dropped": func(n *observedNode) { n.client(Standalone).sendLines("FT.DROPINDEX x") },
		"elected": func(n *observedNode) { n.rep.progress.Leads = true },
		"too large": func(n *observedNode) {
			n.rep.eng.Maintain(16)
			n.applyForeign("SETRANGE", "ballast", "40000000", "x")
			n.client(Standalone).sendLines("CONFIG SET maxmemory 1mb")
			n.advance(time.Second)
			if err := n.srv.Ready(); err != nil {
				n.t.Errorf("at the memory limit: %v", err)
			}
			n.client(Standalone).sendLines("CONFIG SET maxmemory 0")
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newObservedNode(t)
			n.applyForeign("EVAL", "for i = 1, 5000 do redis.call('hset', i, 't', 'word') end", "0")
			n.applyForeign("FT.CREATE", "x", "SCHEMA", "t", "TEXT")
			n.rep.isResponsive = true
			n.advance(10 * time.Second)
			n.expectState("-LOADING", "ok", "ok")
			if n.rep.announced != (nodestatus.Serving{}) || valueOf(n.srv.NodeStatus(), "awaits_indexes") != "1" {
				t.Errorf("the node announces %+v, and reports %+v", n.rep.announced, n.srv.NodeStatus())
			}

			library := n.client(Standalone)
			library.sendLines("CLIENT SETINFO LIB-NAME redis-py", "PING", "EXISTS 1", "INCR n")
			n.advance(time.Second)
			if got := library.takeOutput(); !strings.HasSuffix(got, string(errLoading)+"\r\n:1\r\n:1\r\n") {
				t.Errorf("a library gets %q", got)
			}

			endWait(n)
			n.advance(time.Second)
			n.expectState("+PONG", "ok", "ok")

			n.rep.progress.Leads = false
			n.applyForeign("FT.CREATE", "later", "SCHEMA", "t", "TEXT")
			n.advance(time.Second)
			n.expectState("+PONG", "ok", "ok")
		})
	}
}

func TestFormerLeaderAwaitsItsIndexesOnlyBesideABetterLeader(t *testing.T) {
	tier.Medium(t)
	for isFirstLeader, want := range map[bool]string{false: "-LOADING", true: "+PONG"} {
		n := newObservedNode(t)
		n.applyForeign("EVAL", "for i = 1, 5000 do redis.call('hset', i, 't', 'word') end", "0")
		n.applyForeign("FT.CREATE", "x", "SCHEMA", "t", "TEXT")
		n.rep.progress.Leads = isFirstLeader
		n.rep.isResponsive = true
		n.advance(10 * time.Second)
		n.expectState(want, "ok", "ok")

		for _, leads := range []bool{true, false} {
			n.rep.progress.Leads = leads
			n.advance(time.Second)
			n.expectState("+PONG", "ok", "ok")
			if n.srv.LacksIndexes() == isFirstLeader {
				t.Errorf("LacksIndexes and being the first leader are both %v", isFirstLeader)
			}
		}

		n.rep.progress.LeaderHasIndexes = true
		n.advance(time.Second)
		n.expectState(want, "ok", "ok")
	}
}
