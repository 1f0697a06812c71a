package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
)

// parseClientUnblock parses the arguments of CLIENT UNBLOCK.
func parseClientUnblock(args [][]byte) (id uint64, mode engine.UnblockMode, e engine.Error) {
	mode = engine.UnblockTimeout
	if len(args) == 4 {
		switch {
		case engine.EqualFold(args[3], "error"):
			mode = engine.UnblockError
		case !engine.EqualFold(args[3], "timeout"):
			return 0, mode, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"
		}
	}
	n, ok := value.ParseInt(args[2])
	if !ok {
		return 0, mode, engine.ErrNotInt
	}
	return uint64(n), mode, ""
}
