package jsondoc

// Error is an error whose text is sent to the client as the reply.
type Error string

func (e Error) Error() string { return string(e) }

// These errors report that a limit was exceeded.
const (
	ErrSteps    Error = "ERR the path takes too many steps for a document of this size"
	ErrMatches  Error = "ERR the path has too many matches"
	ErrTooLarge Error = "ERR the document would be larger than 128 MiB"
	ErrTooDeep  Error = "ERR recursion limit exceeded"
	ErrLongText Error = "ERR the reply would be longer than 512 MiB"
)

// Budget limits the work of an operation. Work is counted in steps, each about the time needed to examine one value.
// The same operation on equal documents takes the same number of steps on every node.
type Budget struct {
	Limit int
	Spent int

	// Pause, if set, is called periodically with the steps done since its last call. It may block, but must not modify
	// the document.
	Pause    func(steps int)
	unpaused int // steps since its last call
	// Yield, if set, is called periodically during unmetered work, such as growing a buffer. The calls may differ
	// between nodes, so Yield must not affect a result.
	Yield     func(steps int)
	unyielded int // steps since its last call
	// Strict refuses regular expressions whose compilation, which cannot pause, takes long.
	Strict  bool
	stopped bool
}

const (
	stepsBase    = 1 << 22
	stepsPerByte = 32
	stepsMax     = 1 << 28
	pauseSteps   = 1 << 12

	// bytesPerStep is how many bytes are copied or compared in a step.
	bytesPerStep = 64
)

// StepsFor returns the step limit for a command whose documents and arguments total size bytes. The limit is enough to
// change every value, but not for quadratic work.
func StepsFor(size int) int { return stepsBase + min(size, stepsMax/stepsPerByte)*stepsPerByte }

// BudgetFor returns the budget for paths in a document.
func BudgetFor(doc Value) Budget { return Budget{Limit: StepsFor(doc.Size())} }

// Spend counts steps, and reports whether they were within the limit.
func (b *Budget) Spend(steps int) bool {
	b.Spent += steps
	if b.Spent > b.Limit {
		return false
	}
	b.progress(steps)
	return !b.stopped
}

// Stop ends the work as if the limit had been passed. Pause may call it.
func (b *Budget) Stop() { b.stopped = true }

// progress accumulates steps toward the next call of Pause, without counting them against the limit.
func (b *Budget) progress(steps int) {
	b.unpaused += steps
	if b.unpaused >= pauseSteps {
		if b.Pause != nil {
			b.Pause(b.unpaused)
		}
		b.unpaused = 0
	}
}

// yield accumulates steps toward the next call of Yield, without counting them against the limit.
func (b *Budget) yield(steps int) {
	b.unyielded += steps
	if b.unyielded >= pauseSteps {
		if b.Yield != nil {
			b.Yield(b.unyielded)
		}
		b.unyielded = 0
	}
}

// Err returns ErrSteps once the limit has been passed.
func (b *Budget) Err() error {
	if b.Spent > b.Limit || b.stopped {
		return ErrSteps
	}
	return nil
}

// StepsToRead returns the Budget steps charged for traversing all of v.
func (v Value) StepsToRead() int {
	if v.IsContainer() {
		return 1 + v.Size()/4
	}
	return 1 + v.Size()/16
}

// StepsToEnter returns the work of finding one child of a value, or its length.
func (v Value) StepsToEnter() int {
	switch t, _ := v.floats(); {
	case t != 0:
		return floatSteps
	case v.t != nil:
		return 8
	case v.IsContainer():
		return 1 + len(v.b)/bytesPerStep
	}
	return 1
}
