package blocking

import "github.com/laurocaetano/foxtail/engine/value"

// Call is a blocked command, such as a waiting BLPOP. It is immutable, so that a snapshot can be written while calls
// are added and removed.
type Call struct {
	ID     uint64 // IDs increase in the order in which the calls arrived.
	Origin uint64 // the process that proposed the call
	// User and Born identify the ACL user on whose behalf the call waits. User is empty if unknown.
	User string
	Born uint64
	DB   int
	// Kind is the type of key that can wake the call. TypeNone means that the call waits for the key to be absent.
	Kind value.Type
	// SlackMs is how many milliseconds after DeadlineMs the leader may propose the log entry that times the call out.
	// The value is not replicated, and is 0 after a snapshot is restored.
	SlackMs    uint8
	DeadlineMs int64 // DeadlineMs is the Unix time at which the call times out, or 0 for no timeout.
	// AgainMs is the Unix time at which the call must be checked again even if no key changes, as for XREADGROUP
	// CLAIM. It is core.Never if no such check is scheduled now, and 0 if the call never depends on time.
	AgainMs int64
	Command any // Command is the call's *core.Command.
	Args    [][]byte
	Keys    [][]byte // Keys lists the awaited keys in argument order, without duplicates.
}

// UntilAbsent is a bit that is set in Call.Turn for calls that wait until a key is absent (LOCK). The bit sorts these
// calls after all other waiters, so that a change of the key needs to examine only one of them.
const UntilAbsent = 1 << 63

// Turn returns the sort key of the call in a key's queue of waiters. Lower values are served first.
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
