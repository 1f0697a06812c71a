package sim

// An actor is a workload with its own clients and checks, which runs beside the main workload (type load).
type actor interface {
	start()
	end()   // waits until the workload has finished; called after all faults have ended
	check() // fails the run if a correct cluster could not have given the replies that the actor got
}

// actorFactories holds one constructor for each kind of actor. A constructor returns nil if the run does not use its
// actor. Each actor's file registers the constructor in an init function.
var actorFactories []func(w *world) actor

// A witness is a checker that remembers the effects of log entries, and so must be told when entries are lost. Its cut
// method is called with a group and the index of the last entry that survives.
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
