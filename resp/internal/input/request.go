package input

import "time"

const (
	// SmallMax is the size up to which a request needs no claim, and therefore never waits for memory.
	SmallMax = 64 << 10

	// ArgBytes is the memory that an argument takes besides its bytes, on its way from the parser to the engine.
	ArgBytes = 64

	// ManyArgs is the number of arguments above which one pass over them is too long for a turn of the event loop. The
	// parser reuses neither such a list nor its bytes, so its receiver may keep the list without a copy.
	ManyArgs = 1 << 18

	// StepArgs is the maximum number of channels or patterns that one client subscribes to or unsubscribes from in one
	// iteration of the event loop. StepPeriod is the longest pause between two such steps if no client waits for the
	// work.
	StepArgs   = 1 << 12
	StepPeriod = 20 * time.Millisecond

	// ListStep is the number of subscriptions that one event loop iteration encodes while this node sends its full
	// subscription list to the other nodes. ListStep exceeds StepArgs because the other nodes count too few
	// subscribers until the list is complete.
	ListStep = 4 * StepArgs

	// ErrOversized is the reply to a request for which the memory limit leaves no room.
	ErrOversized = "OOM command not allowed: the request or transaction is too large for 'maxmemory'."
)

// Request describes a request that is being received, as far as its headers tell.
type Request struct {
	Memory  int // the most bytes that the request takes until its reply, including copies
	Largest int // the size of its largest argument, or of its HTTP body
	Lacking int // the bytes of the present argument or body that are still to come
}

// Memory estimates Request.Memory for a command or a transaction. The largest argument stays in the buffer into which
// it was read. The other bytes lie in a buffer that grows by doubling, and are then copied into a log entry.
func Memory(bytes, largest, args int) int { return bytes + 2*max(bytes-largest, 0) + args*ArgBytes }

// ArgsMemory returns the memory that a copy of arguments takes.
func ArgsMemory(args [][]byte) (n int) {
	for _, a := range args {
		n += len(a) + 24
	}
	return n
}

// Session is the part of a session that admits the bodies of HTTP requests.
type Session interface {
	// BodyMax returns the size above which a body is refused with ErrOversized.
	BodyMax() int64
	// AdmitsBody reports whether more of the body may be read now. Otherwise the session calls wake later.
	AdmitsBody(r Request, wake func()) bool
	// ParsesBody says whether the body is being parsed in the background. That time is no stall of the client.
	ParsesBody(on bool)
	// EndBody is called when a request for which AdmitsBody was called has its response.
	EndBody()
}
