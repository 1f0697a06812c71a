package pubsub

import (
	"iter"
	"maps"
	"reflect"
	"slices"

	"github.com/laurocaetano/foxtail/resp/internal/input"
)

// One client can have millions of subscriptions, and a pass over them would stop the event loop for seconds. Such work
// is therefore done in steps of input.StepArgs names, and each call of Hub.News takes the next step. Until the last
// step, PUBLISH and PUBSUB report wrong numbers of subscribers, but messages are still delivered.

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

// allTopics iterates over topics, in the order of their names unless they are too many for one step.
func allTopics(topics map[string]*topic) iter.Seq2[string, *topic] {
	if len(topics) > input.StepArgs {
		return maps.All(topics)
	}
	return func(yield func(string, *topic) bool) {
		for _, name := range sortedNames(topics) {
			if !yield(name, topics[name]) {
				return
			}
		}
	}
}

// sortUnlessMany sorts the names, unless sorting would stop the event loop for too long.
func sortUnlessMany(names []string) []string {
	if len(names) <= input.ManyArgs {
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

// beginList replaces the unsent changes with a list of all topics.
func (h *Hub) beginList() {
	h.changed = nil
	h.unlisted = [kinds]*reflect.MapIter{}
	for k := range kinds {
		if h.TopicCount(k) > input.StepArgs {
			// A MapIter is a range loop that can pause, so the names need no copy. The loop may skip a topic that is
			// added meanwhile, but such a topic is sent as a change.
			h.unlisted[k] = reflect.ValueOf(h.topics[k]).MapRange()
			continue
		}
		for _, name := range sortedNames(h.topics[k]) {
			h.changed = append(h.changed, change{k, name})
		}
	}
}

// step continues the removal of clients that have left, and the full list of topics for the other nodes.
func (h *Hub) step() {
	h.leaving = slices.DeleteFunc(h.leaving, (*subscriptions).dropSome)
	for k := range kinds {
		for n := 0; n < input.ListStep && h.unlisted[k] != nil; n++ {
			if rest := h.unlisted[k]; rest.Next() {
				h.changed = append(h.changed, change{k, rest.Value().Interface().(*topic).name})
			} else {
				h.unlisted[k] = nil
			}
		}
	}
}

func (h *Hub) hasSteps() bool { return len(h.leaving) > 0 || h.unlisted != [kinds]*reflect.MapIter{} }
