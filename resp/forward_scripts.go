package resp

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/lua"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// EVAL caches its script only on the shard that runs the script. But ioredis, for example, sends EVAL once for each
// connection, and EVALSHA afterwards. With several shards, a node therefore remembers the scripts of its clients, and
// replaces EVALSHA by EVAL for a shard that may lack the script. A script from before the second shard is found in the
// cache of the node's own shard.
//
// A source can be thousands of times larger than its EVALSHA. A transaction therefore gets each source once, and a
// pipeline has only one unanswered request with added sources.
//
// A request inside ONCE stays as it is, because a retry must have the same words as the first attempt.

// A generation has the limits of the engine's cache, so a node forgets no script that one server would keep.
const (
	generationScriptsMax = 500
	generationBytesMax   = 8 << 20
	// evalScriptBytesMax is small beside a batch, because the size of the request does not include an added source.
	evalScriptBytesMax = 256 << 10
)

// evalScripts has the scripts that this node's clients have used in the current and in the previous generation.
type evalScripts struct {
	*env
	bySHA, olderBySHA map[string]*evalScript
	bySource          map[string]*evalScript // the current generation
	sourceBytes       int
	flushVersion      uint64 // Engine.ScriptFlushVersion at the last use
}

type evalScript struct {
	sha, source string
	isAtShard   map[uint32]bool // the shards that had the script at its last forwarded call
}

// isCurrent forgets all scripts after SCRIPT FLUSH. The result is false while the engine is in the middle of an entry.
func (l *evalScripts) isCurrent() bool {
	if l.gate.Has(flow.Applying) {
		return false
	}
	if version := l.engine().ScriptFlushVersion(); version != l.flushVersion {
		*l = evalScripts{env: l.env, flushVersion: version}
	}
	return true
}

// add puts a script into the current generation, and returns the script.
func (l *evalScripts) add(sha, source string) *evalScript {
	script := cmp.Or(l.olderBySHA[sha], &evalScript{sha, source, map[uint32]bool{}})
	if l.bySHA == nil || len(l.bySHA) >= generationScriptsMax || l.sourceBytes >= generationBytesMax {
		l.olderBySHA = l.bySHA
		l.bySHA, l.bySource = map[string]*evalScript{}, map[string]*evalScript{}
		l.sourceBytes = 0
	}
	l.bySHA[sha], l.bySource[script.source] = script, script
	l.sourceBytes += len(source)
	return script
}

// note remembers the script of an admitted EVAL or EVAL_RO, and ignores any other command.
func (l *evalScripts) note(cmd *command, args [][]byte) {
	if cmd.name != "eval" && cmd.name != "eval_ro" || len(args[1]) > evalScriptBytesMax {
		return
	}
	mayCompile := l.isCurrent()
	if l.bySource[string(args[1])] == nil && (!mayCompile || l.engine().CheckScript(cmd.row, args) == "") {
		source := string(args[1])
		l.add(lua.SHA1Hex(source), source)
	}
}

// find returns the script with the given SHA-1, or nil if the script is unknown, or all shards have it from SCRIPT
// LOAD. isAtOwnShard reports whether this node's shard has cached the script.
func (l *evalScripts) find(digest []byte) (script *evalScript, isAtOwnShard bool) {
	sha, source := string(bytes.ToLower(truncateArg(digest))), ""
	if l.isCurrent() {
		if _, isLoaded := l.engine().LoadedScript(sha); isLoaded {
			return nil, true
		}
		source, isAtOwnShard = l.engine().CachedScript(sha)
	}

	switch script = l.bySHA[sha]; {
	case script != nil:
	case l.olderBySHA[sha] != nil:
		script = l.add(sha, l.olderBySHA[sha].source)
	case isAtOwnShard && len(source) <= evalScriptBytesMax:
		script = l.add(sha, source)
	}
	return script, isAtOwnShard
}

// evalFor returns the command that does the work of EVALSHA or EVALSHA_RO with a source. The result is nil for any
// other command, and if the user may not send that source.
func (c *Conn) evalFor(st queuedCommand) (eval *command) {
	switch st.cmd.name {
	case "evalsha":
		eval = c.table.find([]byte("eval"))
	case "evalsha_ro":
		eval = c.table.find([]byte("eval_ro"))
	}
	if eval == nil || c.permit.Check(st.db, eval.row, st.args).Err != "" {
		return nil
	}
	return eval
}

// replaceSHA turns the arguments of EVALSHA into those of the command eval, in place, and returns them.
func (script *evalScript) replaceSHA(eval *command, args [][]byte) [][]byte {
	args[0], args[1] = []byte(eval.name), []byte(script.source)
	return args
}

// scriptMissingHere returns the script of an EVALSHA or EVALSHA_RO, and the command that sends its source, if this
// node's shard lacks the script. Otherwise the script is nil.
func (c *Conn) scriptMissingHere(st queuedCommand) (script *evalScript, eval *command) {
	if eval = c.evalFor(st); eval == nil {
		return nil, nil
	}
	script, isAtOwnShard := c.srv.evalScripts.find(st.args[1])
	if isAtOwnShard {
		return nil, nil
	}
	return script, eval
}

// admitScriptHere replaces EVALSHA by EVAL in the arguments if this node's shard lacks the script. It returns
// actionUndecided if the request needs no source.
func (c *Conn) admitScriptHere(cmd *command, args [][]byte) decision {
	script, eval := c.scriptMissingHere(queuedCommand{cmd: cmd, args: args, db: c.db})
	switch {
	case script == nil:
		return decision{}
	case !c.queue.Empty(): // An earlier request may bring the script.
		return holdFor(flow.Order)
	}
	script.replaceSHA(eval, args)
	return decision{action: actionDispatchAgain}
}

// addScriptSources remembers the scripts of a transaction, and adds the sources that this node's shard needs for it.
func (c *Conn) addScriptSources(ex *exec) {
	var added []*evalScript
	for i := range ex.steps {
		st := &ex.steps[i]
		if st.cmd.row.Flags&engine.CatScripting == 0 {
			continue
		}
		c.srv.evalScripts.note(st.cmd, st.args)
		shard, _ := c.srv.topology.shardForCommand(st.db, st.cmd, st.args)
		mayRunHere := shard == 0 || shard == c.srv.topology.placement.Own
		if !mayRunHere || ex.isOnce {
			continue
		}
		if script, eval := c.scriptMissingHere(*st); script != nil && !slices.Contains(added, script) {
			added = append(added, script)
			st.cmd, st.args = eval, script.replaceSHA(eval, st.args)
			ex.size += len(script.source)
			ex.stopsParsing = true
		}
	}
}

// scriptOf returns the remembered script that one of the call's commands names by its SHA-1, and the command that sends
// its source. The script is nil if the command must stay as it is.
func (call *forwardedCall) scriptOf(st queuedCommand) (script *evalScript, eval *command) {
	if eval = call.conn.evalFor(st); eval != nil && !call.isOnce() {
		script, _ = call.conn.srv.evalScripts.find(st.args[1])
	}
	return script, eval
}

// needsSourceAt reports whether the call must bring the source of a script to a shard.
func (call *forwardedCall) needsSourceAt(shard uint32) bool {
	return slices.ContainsFunc(call.commands(), func(st queuedCommand) bool {
		script, _ := call.scriptOf(st)
		return script != nil && !script.isAtShard[shard]
	})
}

// argsForShard returns the arguments with which one of the call's commands is sent to a shard.
func (call *forwardedCall) argsForShard(st queuedCommand, shard uint32) [][]byte {
	script, eval := call.scriptOf(st)
	if script == nil || slices.Contains(call.scripts, script) {
		return st.args
	}
	call.scripts = append(call.scripts, script)
	if script.isAtShard[shard] {
		return st.args
	}
	return script.replaceSHA(eval, slices.Clone(st.args))
}

// noteCachedScripts records whether the shard that has sent this reply has the call's scripts. After any doubt, the
// next call sends the source again.
func (call *forwardedCall) noteCachedScripts(message []byte) {
	for _, script := range call.scripts {
		hasRun := message[0] != '-' && (call.steps == nil || !isNullReply(message))
		script.isAtShard[call.session.shard] = call.scriptFailed ||
			hasRun && !bytes.Contains(message, []byte("-NOSCRIPT "))
	}
}
