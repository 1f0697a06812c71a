package history

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
)

// ParseSince parses the optional start time of RAFT HISTORY, in Unix seconds. It returns 0 if no time is given.
func ParseSince(args [][]byte) (unixSec int64, e engine.Error) {
	if len(args) == 2 {
		return 0, ""
	}
	n, ok := value.ParseInt(args[2])
	if !ok || n < 0 || len(args) > 3 {
		return 0, "ERR RAFT HISTORY takes a Unix time in seconds"
	}
	return n, ""
}
