package core

// Forecast tells from the data of the next entry whether the entry can come to wait for a verdict. If mayWait is false,
// the entry certainly does not wait. hasUnprovenScript is true if the entry runs a script that has not always ended
// soon. Forecast changes nothing. REQUIRES: no entry is being applied.
func (b *Bounds) Forecast(data []byte) (mayWait, hasUnprovenScript bool) {
	f := forecast{observed: b.memory.indexes.events.observed}
	r := &f.reader
	for r.begin(data); r.more() && !f.hasUnprovenScript; {
		switch kind := r.kind(); kind {
		case opAs:
			r.bytes()
		case opLimit:
			r.limit()
		case opFull:
		case opSoon:
			f.soon = true
		case opCommand:
			f.readCommands(1)
		case opExec:
			r.db()
			for watches := r.count(); watches > 0 && r.err == nil; watches-- {
				r.db()
				r.bytes()
				r.uint()
			}
			f.readCommands(r.count())
		case opUnblock, opAbsent, opDecide, opEvict:
			r.changes(kind)
		default: // the operation may run commands of a primary, or change which commands are metered
			return true, false
		}
	}
	return f.mayWait, f.hasUnprovenScript
}

// forecast is the state of Bounds.Forecast.
type forecast struct {
	reader   batchReader
	observed bool // events.observed
	soon     bool // the next operation has the attribute opSoon

	mayWait, hasUnprovenScript bool
}

// readCommands reads the commands of one operation.
func (f *forecast) readCommands(count int) {
	for r := &f.reader; count > 0 && r.err == nil; count-- {
		var first [4][]byte // enough for the name of a command inside ONCE
		r.db()
		argc := r.count()
		if argc > forecastArgsMax {
			f.mayWait, r.pos = true, len(r.data)
			return
		}
		for i := range argc {
			if arg := r.bytes(); i < len(first) {
				first[i] = arg
			}
		}
		if args, _ := SplitOnce(first[:min(argc, len(first))]); len(args) > 0 {
			f.note(Lookup(args[0]), argc)
		}
	}
	f.soon = false
}

// forecastArgsMax is the most arguments of a command that a forecast skips, because a forecast cannot be suspended.
const forecastArgsMax = 1 << 16

func (f *forecast) note(cmd *Command, argc int) {
	if cmd != nil && (cmd.runs != 0 || cmd.Sub != nil || !cmd.bypassesMeter(argc, f.observed)) {
		f.mayWait = true
		f.hasUnprovenScript = f.hasUnprovenScript || cmd.runs != 0 && !f.soon
	}
}
