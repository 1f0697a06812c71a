package jsondoc

// Error is an error in the words of a reply.
type Error string

func (e Error) Error() string { return string(e) }

// Errors of limits.
const (
	ErrSteps    Error = "ERR the path takes too many steps for a document of this size"
	ErrMatches  Error = "ERR the path has too many matches"
	ErrTooLarge Error = "ERR the document would be larger than 128 MiB"
	ErrTooDeep  Error = "ERR recursion limit exceeded"
	ErrLongText Error = "ERR the reply would be longer than 512 MiB"
)

// Budget limits work, in steps of about the time that a look at one value takes. The same work on equal documents
// takes the same steps on every node.
type Budget struct {
	Limit int
	Spent int

	// Pause, if set, gets the steps now and then. It may take long, but must not change the document.
	Pause    func(steps int)
	unpaused int // steps since its last call
	// Yield, if set, is like Pause for work that has no steps, such as the growth of a buffer. Its calls may differ
	// between nodes, so it must not affect a result.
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

// StepsFor returns the limit for a command whose documents and arguments have so many bytes: enough to change each
// value, but not to go through them all for each.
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

// progress counts work for Pause alone.
func (b *Budget) progress(steps int) {
	if b.unpaused += steps; b.unpaused >= pauseSteps {
		if b.Pause != nil {
			b.Pause(b.unpaused)
		}
		b.unpaused = 0
	}
}

// yield counts work for Yield alone.
func (b *Budget) yield(steps int) {
	if b.unyielded += steps; b.unyielded >= pauseSteps {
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

// StepsToRead returns the work of going through all of a value.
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
