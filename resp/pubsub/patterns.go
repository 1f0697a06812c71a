package pubsub

import (
	"strings"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine"
)

// prefixMax is how many bytes of a pattern's literal prefix are indexed. It bounds the lookups per message.
const prefixMax = 128

// patternIndex finds the patterns that may match a channel, by their literal prefix. The zero value is ready.
type patternIndex struct {
	byPrefix map[string][]*topic
	lengths  [prefixMax + 1]int32 // the number of prefixes of each length
}

func indexedPrefix(pattern string) string {
	pattern = pattern[:min(len(pattern), prefixMax)]
	if i := strings.IndexAny(pattern, `*?[\`); i >= 0 {
		return pattern[:i]
	}
	return pattern
}

// add indexes a pattern, unless it is indexed already.
func (x *patternIndex) add(t *topic) {
	if t.indexed {
		return
	}
	if x.byPrefix == nil {
		x.byPrefix = map[string][]*topic{}
	}
	prefix := strings.Clone(indexedPrefix(t.name)) // the key may outlive a long pattern
	group := x.byPrefix[prefix]
	if len(group) == 0 {
		x.lengths[len(prefix)]++
	}
	t.index, t.indexed = len(group), true
	x.byPrefix[prefix] = append(group, t)
}

// remove takes a pattern out of the index, if it is indexed.
func (x *patternIndex) remove(t *topic) {
	if !t.indexed {
		return
	}
	t.indexed = false
	prefix := strings.Clone(indexedPrefix(t.name))
	group := x.byPrefix[prefix]
	last := len(group) - 1
	if last == 0 {
		delete(x.byPrefix, prefix)
		x.lengths[len(prefix)]--
		return
	}
	group[t.index] = group[last]
	group[t.index].index = t.index
	group[last] = nil
	x.byPrefix[prefix] = group[:last]
}

// candidates calls f for each pattern whose prefix the channel has. It stops, and returns false, when f does.
func (x *patternIndex) candidates(channel []byte, f func(t *topic) bool) bool {
	if len(x.byPrefix) == 0 {
		return true
	}
	for n := range min(len(channel), prefixMax) + 1 {
		if x.lengths[n] == 0 {
			continue
		}
		for _, t := range x.byPrefix[string(channel[:n])] {
			if !f(t) {
				return false
			}
		}
	}
	return true
}

// match appends the patterns that match a channel. If the budget runs out, the list is not complete.
func (x *patternIndex) match(found []*topic, channel []byte, b *budget) (_ []*topic, complete bool) {
	left := allowance(channel) + b.reserve()
	complete = x.candidates(channel, func(t *topic) bool {
		if matchWithin(readOnly(t.name), channel, &left) {
			found = append(found, t)
		}
		return left >= 0
	})
	b.spent += max(b.reserve()-max(left, 0), 0)
	return found, complete
}

// Matching work is counted in steps: one step compares one byte of a pattern.
const (
	reserveSteps = 32 << 20 // for all messages of a turn, beyond their allowances
	patternSteps = 8        // for trying a pattern at all
)

// allowance is the work that a channel name may take without drawing on the reserve.
func allowance(channel []byte) int { return 256 + 4*len(channel) }

// budget is the state of a turn's reserve. The zero value is a full reserve.
type budget struct {
	spent    int
	renewals int
}

func (b *budget) reserve() int { return reserveSteps>>b.renewals - b.spent }

// renew grants half of the previous reserve, so that all renewals together at most double the work of a turn.
func (b *budget) renew() { b.spent, b.renewals = 0, b.renewals+1 }

// matchWithin matches and subtracts the work from left. If left becomes negative, the result is unknown, and false.
func matchWithin(pattern, name []byte, left *int) bool {
	*left -= patternSteps
	matched, steps := engine.MatchWithin(pattern, name, *left)
	*left -= steps
	return matched
}

// readOnly returns the bytes of s without a copy. They must not be changed.
func readOnly(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// Filter returns the names that match a pattern, in the memory of names. ok is false if that takes too much work.
func Filter(names []string, pattern []byte) (matching []string, ok bool) {
	matching, left := names[:0], reserveSteps
	for _, name := range names {
		left += allowance(readOnly(name))
		if matchWithin(pattern, readOnly(name), &left) {
			matching = append(matching, name)
		}
		if left < 0 {
			return nil, false
		}
	}
	return matching, true
}
