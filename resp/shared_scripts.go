package resp

import (
	"slices"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/lua"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// Many libraries load their scripts whenever a process starts. Loading a script again changes nothing, so that
// SCRIPT LOAD succeeds while a shard is down, unlike other changes of the shared state (shared_state.go).

// scriptToLoad returns the SHA-1 of the script of a SCRIPT LOAD request, or "" for any other command.
func scriptToLoad(cmd *command, args [][]byte) string {
	if cmd.row.Name != "script|load" {
		return ""
	}
	return lua.SHA1Hex(string(args[2]))
}

// isRepeatedScriptLoad reports whether an applied change has only loaded a script that all shards had already. A shard
// that has been down since this node started counts as having the older scripts, and fetches any missing script on its
// return.
func (h *sharedState) isRepeatedScriptLoad(change *sharedChange) bool {
	version, isLoaded := h.engine().LoadedScript(change.scriptSHA)
	if !isLoaded || version > change.previousVersion {
		return false
	}

	return !slices.ContainsFunc(h.topology.otherShards(), func(shard Shard) bool {
		newest, isKnown := h.newestVersions[shard.Number]
		return isKnown && newest < version
	})
}

// answersScriptLoadLocally reports whether this node answers a SCRIPT LOAD itself instead of forwarding it to the first
// shard, which manages the scripts. The node does so if the first shard is down and the node already has the script. A
// node without a quorum in its own shard does not answer, because it could have missed a SCRIPT FLUSH or a revoked
// permission.
func (s *Server) answersScriptLoadLocally(cmd *command, args [][]byte) bool {
	mayAnswer := cmd.changesSharedState && s.serving.isAvailable() && !s.gate.Has(flow.Applying)
	if !mayAnswer {
		return false
	}

	isFirstShardUp := slices.ContainsFunc(s.topology.allShards(), func(shard Shard) bool {
		return shard.Number == firstShard &&
			slices.ContainsFunc(shard.Members, func(m nodestatus.Member) bool { return m.IsAvailable() })
	})
	if isFirstShardUp {
		return false
	}

	// For any command other than SCRIPT LOAD, scriptToLoad returns "", which matches no script.
	_, isLoaded := s.engine().LoadedScript(scriptToLoad(cmd, args))
	return isLoaded
}

// answerScriptLoad replies to a SCRIPT LOAD for which answersScriptLoadLocally is true.
func (c *Conn) answerScriptLoad(cmd *command, args [][]byte) {
	c.countCall(cmd, c.in.CommandSize(), args)
	c.reply(func(r engine.Reply) { r.BulkString(scriptToLoad(cmd, args)) })
}
