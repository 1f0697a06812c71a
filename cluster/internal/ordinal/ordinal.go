// Package ordinal has the rules for a cluster whose members are numbered like the pods of a StatefulSet.
//
// With the seed fox-nodes:6379 and the size 3, the members are named fox-0, fox-1 and fox-2, and fox-1 has the address
// fox-1.fox-nodes:6379. The list of members is computed and never read from DNS, so a late or partial DNS answer can
// only make a member unreachable. Such an answer cannot make the cluster look smaller.
package ordinal

import (
	"strconv"
	"strings"
)

// MaxSize limits sizes and ordinals, and with them the number of addresses that a node asks.
const MaxSize = 256

// Split returns the parts of a name of the form PREFIX-ORDINAL. It reports false for any other name.
func Split(name string) (prefix string, ordinal int, ok bool) {
	i := strings.LastIndexByte(name, '-')
	ordinal, err := strconv.Atoi(name[i+1:])
	if i < 1 || err != nil || ordinal >= MaxSize {
		return "", 0, false
	}
	if strconv.Itoa(ordinal) != name[i+1:] { // Atoi also accepts a plus sign and leading zeros
		return "", 0, false
	}
	return name[:i], ordinal, true
}

// Addresses returns the addresses of the first size members. The list is extended to include the named member.
func Addresses(name, seed string, size int) (list []string) {
	prefix, ordinal, _ := Split(name)
	for i := range min(max(size, ordinal+1), MaxSize) {
		list = append(list, prefix+"-"+strconv.Itoa(i)+"."+seed)
	}
	return list
}

// Set is the wanted members: those with the prefix and an ordinal below the size. The zero value excludes no name.
type Set struct {
	Prefix string `json:"prefix"`
	Size   int    `json:"size"`
}

// Excludes reports whether a name has the prefix of the set and too high an ordinal.
func (s Set) Excludes(name string) bool {
	prefix, ordinal, ok := Split(name)
	return ok && prefix == s.Prefix && ordinal >= s.Size
}

// Next returns the set after a member has reported its copy of the size. reports has the last report of every member,
// by name.
//
// The size changes when a majority of the members that both sizes include has reported the new size. Only these members
// count, because the others may not have started yet, or may have stopped before their copies were updated. The way
// back to the former size needs a majority of the same members. Two majorities have a member in common, so copies that
// are merely stale cannot undo a change. The copies therefore need no revision number.
func (s Set) Next(reporter string, reports map[string]int) Set {
	prefix, _, ok := Split(reporter)
	size := reports[reporter]
	if !ok || size < 1 || size > MaxSize {
		return s
	}
	common, agreeing := size, 0
	if s.Prefix == prefix {
		common = min(size, s.Size)
	}
	for i := range common {
		if reports[prefix+"-"+strconv.Itoa(i)] == size {
			agreeing++
		}
	}
	if agreeing <= common/2 {
		return s
	}
	return Set{prefix, size}
}
