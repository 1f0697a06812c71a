package sim

// An actor uses the cluster besides the clients of load.
type actor interface {
	start()
	end()   // waits until its work is over; all faults are
	check() // fails the run if what the actor has seen can't be
}

// casts make the actors of a run, each one, or nil if the run has none. A file adds its own when the program starts.
var casts []func(w *world) actor

// A witness remembers what was in the log of a group. It learns when the cluster goes on after an entry without those
// that followed it.
type witness interface {
	cut(group uint32, to uint64)
}

func (w *world) witnesses() (all []witness) {
	for _, a := range w.actors {
		if x, ok := a.(witness); ok {
			all = append(all, x)
		}
	}
	if x, ok := any(w.consumer).(witness); ok && w.consumer != nil {
		all = append(all, x)
	}
	if x, ok := any(w.lockers).(witness); ok {
		all = append(all, x)
	}
	return all
}
