package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
)

// countScript counts its calls in its key.
const countScript = "return(redis.call('incr',KEYS[1]))"

const noScriptLine = "-NOSCRIPT No matching script. Please use EVAL.\r\n"

// The key "b" is on the client's shard, and "a" is on the other shard.
func TestEvalshaFindsAScriptOfEvalOnAnotherShard(t *testing.T) {
	tier.Medium(t)
	sha := shaOf(t, countScript)
	for first, second := range map[string]string{"{a}n": "{b}n", "{b}n": "{a}n"} {
		eval, evalsha := "EVAL "+countScript+" 1 "+first, "EVALSHA "+sha+" 1 "+second
		for _, test := range []struct {
			want  string
			lines []string
		}{
			{":1\r\n:1\r\n:2\r\n", []string{eval, evalsha, evalsha}},
			{":1\r\n:1\r\n", []string{eval, "EVALSHA " + strings.ToUpper(sha) + " 1 " + second}},
			{":1\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n", []string{eval, "MULTI", evalsha, "EXEC"}},
			{"+OK\r\n+QUEUED\r\n*1\r\n:1\r\n:1\r\n", []string{"MULTI", eval, "EXEC", evalsha}},
			{":7\r\n:7\r\n",
				[]string{"EVAL_RO return(7) 1 " + first, "EVALSHA_RO " + shaOf(t, "return(7)") + " 1 " + second}},
			{noScriptLine, []string{evalsha}},
		} {
			s, c := newPairWithKey(t)
			s.expect(c, test.want, test.lines...)
		}
	}
}

func TestScriptFromBeforeTheSecondShardFollowsAMove(t *testing.T) {
	s := newShardPair(t)
	twoShards := s.local.rep.placement
	s.local.rep.placement = &Placement{Own: 1}
	c := s.local.dial()
	s.expect(c, "+OK\r\n:1\r\n", "SELECT 3", "EVAL "+countScript+" 1 old")
	if n := len(s.local.srv.evalScripts.bySHA); n > 0 {
		t.Errorf("the node of a single shard remembers %d scripts", n)
	}

	s.local.rep.placement = twoShards
	s.giveUpDB(s.local, 3)
	evalsha := "EVALSHA " + shaOf(t, countScript) + " 1 n"
	s.expect(c, "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n", "MULTI", evalsha, "EXEC")
	s.expect(c, ":2\r\n", evalsha)
	if n := s.remote.srv.table.find([]byte("eval")).stats.Calls; n != 1 {
		t.Errorf("the second shard has got the source %d times", n)
	}
}

func TestScriptIsSentAgainAfterAShardHasLostIt(t *testing.T) {
	s, c := newPairWithKey(t)
	evalsha := "EVALSHA " + shaOf(t, countScript) + " 1 a"
	s.expect(c, ":1\r\n:1\r\n", "EVAL "+countScript+" 1 {b}n", evalsha)
	s.applyLine(s.remote, 3, "SCRIPT FLUSH")
	s.expect(c, noScriptLine, evalsha)
	s.expect(c, ":2\r\n", evalsha)
}

func TestNodeForgetsScriptsAtScriptFlush(t *testing.T) {
	s, c := newPairWithKey(t)
	s.expect(c, ":1\r\n+OK\r\n", "EVAL "+countScript+" 1 a", "SCRIPT FLUSH")
	s.expect(c, noScriptLine, "EVALSHA "+shaOf(t, countScript)+" 1 b")
}

func TestScriptIsNotSentForAUserWithoutEvalOrInsideOnce(t *testing.T) {
	s := newShardPair(t)
	for _, h := range []*harness{s.local, s.remote} {
		s.apply(h, func(b *engine.BatchWriter) { b.SetUser("app", nil, strings.Fields("on nopass ~* +@all -eval")) })
	}
	s.runTurns()
	c := s.local.dial()
	evalsha := "EVALSHA " + shaOf(t, countScript) + " 1 n"
	s.expect(c, ":1\r\n+OK\r\n", "EVAL "+countScript+" 1 n", "SELECT 3")
	s.expect(c, noScriptLine, s.insideOnce(c, evalsha))
	s.expect(c, "+OK\r\n"+noScriptLine, "AUTH app p", evalsha)
}

func TestRememberedScriptsAreBoundedAndKeepThoseInUse(t *testing.T) {
	h := newHarness(t)
	scripts, eval := &h.srv.evalScripts, h.srv.table.find([]byte("eval"))
	note := func(source string) { scripts.note(eval, [][]byte{[]byte("EVAL"), []byte(source), []byte("0")}) }
	note(countScript)
	inUse := []byte(shaOf(t, countScript))
	for i := range 3 * generationScriptsMax {
		note(fmt.Sprint("return ", i))
		if i%(generationScriptsMax-1) != 0 {
			continue
		}
		if script, _ := scripts.find(inUse); script == nil {
			t.Fatalf("the script is forgotten after %d others", i)
		}
	}
	if n := len(scripts.bySHA) + len(scripts.olderBySHA); n > 2*generationScriptsMax {
		t.Errorf("the node remembers %d scripts", n)
	}

	for _, source := range []string{"no Lua", "--" + strings.Repeat("x", evalScriptBytesMax)} {
		note(source)
		if scripts.bySource[source] != nil {
			t.Errorf("the node remembers the script %.20q", source)
		}
	}
}

func TestSourceIsSentOnceForAPipelineOrTransaction(t *testing.T) {
	for first, second := range map[string]string{"{a}n": "{b}n", "{b}n": "{a}n"} {
		evalsha := "EVALSHA " + shaOf(t, countScript) + " 1 " + second
		for want, lines := range map[string][]string{
			":1\r\n:2\r\n:3\r\n": {evalsha, evalsha, evalsha},
			"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:2\r\n+OK\r\n+QUEUED\r\n*1\r\n:3\r\n": {
				"MULTI", evalsha, evalsha, "EXEC", "MULTI", evalsha, "EXEC"},
		} {
			s, c := newPairWithKey(t)
			s.expect(c, ":1\r\n", "EVAL "+countScript+" 1 "+first)
			s.expect(c, want, lines...)
			at := map[string]*harness{"{a}n": s.remote, "{b}n": s.local}[second]
			if n := at.srv.table.find([]byte("eval")).stats.Calls; n != 1 {
				t.Errorf("%q: the shard has got the source %d times", lines, n)
			}
		}
	}
}
