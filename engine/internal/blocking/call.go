package blocking

import "github.com/laurocaetano/foxtail/engine/value"

// Call is one blocked call. It never changes, so that a snapshot can be written while others are added and removed.
type Call struct {
	ID         uint64 // the order of IDs is the order in which calls came
	Origin     uint64 // the process that proposed the call
	User       string // with Born, the identity on whose behalf the call waits; "": it is not known
	Born       uint64
	DB         int
	Kind       value.Type // of the keys that can serve the call; TypeNone: an absent one
	DeadlineMs int64      // 0: none
	// AgainMs is when time alone may have made a key ready; core.Never: no key is waiting for that; 0: time does not
	// matter.
	AgainMs int64
	Command any // the row of the command table, a *core.Command
	Args    [][]byte
	Keys    [][]byte // each once, in the order of the arguments
}

// UntilAbsent is in the turn of a call that is blocked until the key is absent (LOCK): these come after all others, so
// that a change of the key looks at one of them only.
const UntilAbsent = 1 << 63

// Turn returns the place of a call among those on a key.
func (call *Call) Turn() uint64 {
	if call.Kind == value.TypeNone {
		return call.ID | UntilAbsent
	}
	return call.ID
}

// callBytes estimates the memory of a call without its arguments.
const callBytes = 256

func (call *Call) size() int {
	n := callBytes
	for _, a := range call.Args {
		n += len(a) + 24
	}
	return n
}
