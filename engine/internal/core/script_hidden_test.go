package core

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

func newNodeHiding(t *testing.T, level int, names string) *gateNode {
	n := newGateNode(t, level)
	n.run(func(b *BatchWriter) { b.SetSettings(map[string]string{"script-hidden-commands": names}) })
	n.send(nil, 0, "SET k 1")
	return n
}

func TestHiddenCommandsAreUnknownToScripts(t *testing.T) {
	first := newNodeHiding(t, Level, "config del get object publish")
	first.doWords("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function{function_name='run', flags={},"+
		"callback=function(_, a) return redis.call(unpack(a)) end}")
	first.restart()
	second := newGateNode(t, Level)
	second.applySharedState(first.e.Shared())
	second.send(nil, 0, "SET k 1")

	for _, n := range []*gateNode{first, second} {
		// Go's ToLower turns the letter İ into i.
		for _, call := range []string{"DeL k", "get k", "OBJECT ENCODING k", "publish c m", "publİsh c m", "config"} {
			for _, prefix := range []string{"EVAL return(redis.call(unpack(ARGV))) 0 ",
				"EVAL return(redis.pcall(unpack(ARGV))) 0 ", "EVAL_RO return(redis.call(unpack(ARGV))) 0 ",
				"FCALL run 0 "} {
				n.wantPrefix(prefix+call, "-"+errScriptUnknown)
			}
			n.wantPrefix("EVAL return(redis.acl_check_cmd(unpack(ARGV))) 0 "+call, "-ERR Invalid command passed")
		}
		n.want("GET k", "$1 1")
		n.want("FCALL run 0 incr k", ":2")
	}

	first.run(func(b *BatchWriter) { b.SetSettings(map[string]string{"script-hidden-commands": ""}) })
	first.want("FCALL run 0 del k", ":1")
}

func TestCommandIsHiddenFromAScriptThatSkipsTheLog(t *testing.T) {
	const script = "EVAL return(redis.pcall('get','k')) 0"
	n := newNodeHiding(t, Level, "")
	n.expect("the run that caches the script", n.send(nil, 0, script), "$1 1")
	n.run(func(b *BatchWriter) { b.SetSettings(map[string]string{"script-hidden-commands": "get"}) })

	read := args(script)
	n.reply.out = nil
	n.e.View(0, Lookup(read[0]), read, n.nowMs, &n.reply, 0)
	if got := string(n.reply.out); !strings.HasPrefix(got, "-"+errScriptUnknown) {
		t.Errorf("got %q", got)
	}
}

func TestScriptsThatHaveAlreadyRunIgnoreHiddenCommands(t *testing.T) {
	const script = "EVAL return(redis.pcall('incr','k')) 0"
	n := newNodeHiding(t, feature.ScriptsObeyRenames-1, "incr")
	n.expect("a script of an old log", n.send(nil, 0, script), ":2")

	n = newNodeHiding(t, Level, "incr")
	n.becomeReplica("SET k 1", script)
	n.want("GET k", "$1 2")
}
