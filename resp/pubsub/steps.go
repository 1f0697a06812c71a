package pubsub

import (
	"slices"

	"github.com/laurocaetano/foxtail/resp/internal/input"
)

// One client can have millions of subscriptions, and a pass over them would stop the event loop for seconds. Such work
// is therefore done in steps of input.StepArgs names, and each call of Hub.News takes the next step.

// someNames returns up to limit names of a map. They are sorted unless they are too many for one step.
func someNames[T any](m map[string]T, limit int) []string {
	names := make([]string, 0, min(len(m), limit))
	for name := range m {
		if len(names) == limit {
			break
		}
		names = append(names, name)
	}
	if len(names) <= input.StepArgs {
		slices.Sort(names)
	}
	return names
}

// dropSome ends the next subscriptions of a client that has left, and reports whether none remains.
func (s *subscriptions) dropSome() (isDone bool) {
	for k := range kinds {
		for _, name := range someNames(s.indexes[k], input.StepArgs) {
			s.drop(k, name)
		}
	}
	return s.bytes == 0
}

// step continues the removal of clients that have left, and the full list of topics for the other nodes.
func (h *Hub) step() {
	h.leaving = slices.DeleteFunc(h.leaving, (*subscriptions).dropSome)
	for k, names := range h.unlisted {
		// These steps are large, because the other nodes count too few subscribers until the list is complete.
		n := min(len(names), input.ManyArgs)
		for _, name := range names[:n] {
			h.changed = append(h.changed, change{Kind(k), name})
		}
		if h.unlisted[k] = names[n:]; n == len(names) {
			h.unlisted[k] = nil
		}
	}
}

func (h *Hub) hasSteps() bool {
	return len(h.leaving)+len(h.unlisted[Channel])+len(h.unlisted[ShardChannel])+len(h.unlisted[Pattern]) > 0
}
