package blocking

import (
	"bytes"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Read has those arguments of XREAD or XREADGROUP that decide whether a blocked call can be served.
type Read struct {
	KeysAt int    // the index of the first key
	Group  []byte // nil for XREAD
	Claim  bool   // the option CLAIM is given, with IdleMs
	IdleMs int64
}

// ParseRead reads the arguments of a blocked XREAD or XREADGROUP. REQUIRES: the handler has accepted them.
func ParseRead(args [][]byte) (o Read) {
	for i := 1; ; i++ {
		switch {
		case bytes.EqualFold(args[i], []byte("streams")):
			o.KeysAt = i + 1
			return o
		case bytes.EqualFold(args[i], []byte("group")):
			o.Group = args[i+1]
			i += 2
		case bytes.EqualFold(args[i], []byte("claim")):
			o.Claim = true
			o.IdleMs, _ = value.ParseInt(args[i+1])
			i++
		case !bytes.EqualFold(args[i], []byte("noack")):
			i++ // all other options have one value
		}
	}
}
