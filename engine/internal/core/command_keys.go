package core

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/value"
)

// KeyAt specifies argument i as a single key. The flags say how the command uses the key.
func KeyAt(i int, flags KeyFlags) KeySpec { return KeySpec{Flags: flags, Index: i, Step: 1} }

// KeysFrom specifies all arguments from index i on as keys.
func KeysFrom(i int, flags KeyFlags) KeySpec {
	return KeySpec{Flags: flags, Index: i, Last: -1, Step: 1}
}

// KeysButLast specifies all arguments from index i on as keys, except the last one.
func KeysButLast(i int, flags KeyFlags) KeySpec {
	return KeySpec{Flags: flags, Index: i, Last: -2, Step: 1}
}

// KeysInPairs specifies every second argument from index i on as a key: key value key value.
func KeysInPairs(i int, flags KeyFlags) KeySpec {
	return KeySpec{Flags: flags, Index: i, Last: -1, Step: 2}
}

// KeysCounted specifies that argument i is a number of keys, which follow.
func KeysCounted(i int, flags KeyFlags) KeySpec {
	return KeySpec{Flags: flags, Index: i, KeyNum: true, FirstKey: 1, Step: 1}
}

// PairsCounted specifies that argument i is a number of key-value pairs, which follow.
func PairsCounted(i int, flags KeyFlags) KeySpec {
	return KeySpec{Flags: flags, Index: i, KeyNum: true, FirstKey: 1, Step: 2}
}

// keyOfOption specifies the argument after a keyword as a key. The search for the keyword starts at index from. A
// negative index counts from the end, and the search then runs backwards.
func keyOfOption(word string, from int, flags KeyFlags) KeySpec {
	return KeySpec{Flags: flags, Keyword: word, From: from, Step: 1}
}

// KeysOfOption specifies all arguments after a keyword as keys. The search for the keyword starts at index from, and
// runs backwards from the end if that index is negative.
func KeysOfOption(word string, from int, flags KeyFlags) KeySpec {
	return KeySpec{Flags: flags, Keyword: word, From: from, Last: -1, Step: 1}
}

// KeysOfStreams specifies the first half of the arguments after STREAMS as keys. The second half are IDs.
func KeysOfStreams(from int, flags KeyFlags) KeySpec {
	return KeySpec{Flags: flags, Keyword: "STREAMS", From: from, Last: -1, Step: 1, Limit: 2,
		findFirstKey: firstStreamKeyAt}
}

// KeyOfLastStore specifies the destination key of GEORADIUS for the option named by word, which is STORE or STOREDIST.
// The parameter from is the position of the first option. Only a command's last STORE or STOREDIST counts, so the
// specification finds no key if that last option differs from word.
func KeyOfLastStore(word string, from int) KeySpec {
	k := keyOfOption(word, from, KeyOW|KeyUpdate)
	lower := strings.ToLower(word)
	k.findFirstKey = func(args [][]byte) (keyArg int) {
		for i := from; i+1 < len(args); i++ {
			if EqualFold(args[i], "store") || EqualFold(args[i], "storedist") {
				i++
				keyArg = i
			}
		}
		if keyArg == 0 || !EqualFold(args[keyArg-1], lower) {
			return 0
		}
		return keyArg
	}
	return k
}

// withKeySpecsOfLevel returns the command with the key specs of the given feature level. Key specs decide hash slots
// and permissions in scripts, so old log entries need the old specs: KeySpec.findFirstKey is ignored below level 4, and
// KeySpec.ReadsValue below level 5.
func (c *Command) withKeySpecsOfLevel(level int) *Command {
	isNewer := func(k KeySpec) bool {
		return k.ReadsValue != nil || level < feature.ExactKeyPositions && k.findFirstKey != nil
	}
	if level >= feature.ValueReadPermission || !slices.ContainsFunc(c.Keys, isNewer) {
		return c
	}
	old := *c
	old.Keys = slices.Clone(c.Keys)
	for i := range old.Keys {
		old.Keys[i].ReadsValue = nil
		if level < feature.ExactKeyPositions {
			old.Keys[i].findFirstKey = nil
		}
	}
	return &old
}

// DependingOn returns k with a function that derives the key's flags from the arguments, for a command that may need
// fewer permissions than k.Flags.
func (k KeySpec) DependingOn(flags func(args [][]byte) KeyFlags) KeySpec {
	k.Flags |= KeyVariable
	k.flagsFor = flags
	return k
}

// KeysOf appends the keys among args to dst. It returns false if the
// arguments do not fit the command's key specs (a count of keys that is no
// number or larger than what follows).
func (c *Command) KeysOf(args [][]byte, dst [][]byte) ([][]byte, bool) {
	for i := range c.Keys {
		first, last, step, ok := c.Keys[i].findKeyRange(args)
		if !ok {
			return dst, false
		}
		if last > first {
			dst = slices.Grow(dst, (last-first)/step+1)
		}
		for k := first; k <= last; k += step {
			dst = append(dst, args[k])
		}
	}
	return dst, true
}

// KeyFlags returns the flags of c.Keys[spec] for a call with these arguments.
func (c *Command) KeyFlags(spec int, args [][]byte) KeyFlags {
	k := &c.Keys[spec]
	if k.flagsFor != nil {
		return k.flagsFor(args)
	}
	return k.Flags
}

// isPattern reports whether the key names are built from stored data, as with the BY and GET patterns of SORT.
func (k *KeySpec) isPattern() bool { return k.Unknown && !k.Sorted }

// findKeyRange returns the positions of the spec's keys; last < first if there are none.
// ok is false if the arguments are too few or have an invalid key count.
func (k *KeySpec) findKeyRange(args [][]byte) (first, last, step int, ok bool) {
	const none = -1
	// Sorted marks the destination key of SORT ... STORE.
	if k.Sorted {
		if at := findSortOptions(args).store; at > 0 {
			return at, at, 1, true
		}
	}
	if k.Unknown || k.Flags&KeyNotKey != 0 {
		return 0, none, 1, true
	}

	first = k.Index
	if k.Keyword != "" {
		if first = k.findKeyword(args); first == none {
			return 0, none, 1, true
		}
	}

	step = max(k.Step, 1)
	switch {
	case k.KeyNum:
		// An argument gives the number of keys, as in EVAL.
		at := first + k.KeyNumIndex
		if at >= len(args) {
			return 0, none, 1, false
		}
		n, isInt := value.ParseInt(args[at])
		if !isInt || n < 0 || n > int64(len(args)) {
			return 0, none, 1, false
		}
		first += k.FirstKey
		last = first + (int(n)-1)*step
	case k.Last >= 0:
		last = first + k.Last
	case k.Limit <= 1:
		// A negative Last counts from the end of the arguments.
		last = len(args) + k.Last
	default:
		// Only 1/Limit of the remaining arguments are keys, as in XREAD, where the IDs follow the keys.
		last = first + (len(args)-first)/k.Limit + k.Last
	}
	return first, last, step, last < len(args)
}

// findKeyword returns the position of the argument after the keyword, or -1. A negative k.From counts from the end, and
// makes the search run backwards. k.findFirstKey, if set, replaces the search, and returns 0 if there is no key.
func (k *KeySpec) findKeyword(args [][]byte) int {
	if k.findFirstKey != nil {
		return cmp.Or(k.findFirstKey(args), -1)
	}
	from, end, step := k.From, len(args)-1, 1
	if from < 0 {
		from, end, step = len(args)+from, 0, -1
	}
	for i := from; i > 0 && i < len(args) && i != end; i += step {
		if strings.EqualFold(string(args[i]), k.Keyword) {
			return i + 1
		}
	}
	return -1
}

// Key specifications and ACL checks need the positions of the options that name keys before the command's handler has
// parsed the arguments. The following functions locate those options.

// firstStreamKeyAt returns the position of the first key of XREAD or XREADGROUP, or 0 if the option STREAMS is absent.
// It skips the values of other options, because a group or a consumer may also be named STREAMS.
func firstStreamKeyAt(args [][]byte) int {
	for i := 1; i+1 < len(args); i++ {
		switch {
		case EqualFold(args[i], "streams"):
			return i + 1
		case EqualFold(args[i], "group"):
			i += 2
		case !EqualFold(args[i], "noack"):
			i++ // all other options have one value
		}
	}
	return 0
}

// sortOptionsAt holds the argument positions of the values of SORT's STORE, BY and GET options. Zero means that the
// option is absent.
type sortOptionsAt struct{ store, by, get int }

// findSortOptions locates the options of SORT that name keys. As in SORT itself, the last occurrence counts. BY counts
// only if its pattern contains '*', and so refers to other keys.
func findSortOptions(args [][]byte) (options sortOptionsAt) {
	for i := 2; i < len(args); i++ {
		hasValue := i+1 < len(args)
		switch {
		case EqualFold(args[i], "limit"):
			i += 2
		case hasValue && EqualFold(args[i], "by"):
			i++
			if bytes.IndexByte(args[i], '*') >= 0 {
				options.by = i
			}
		case hasValue && EqualFold(args[i], "get"):
			i++
			options.get = i
		case hasValue && EqualFold(args[i], "store"):
			i++
			options.store = i
		}
	}
	return options
}
