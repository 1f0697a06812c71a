package synonyms

import (
	"encoding/binary"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/laurocaetano/foxtail/engine/binread"
	"github.com/laurocaetano/foxtail/engine/internal/ordered"
)

// Table is a set of memberships of terms in groups. The zero value is empty.
type Table struct {
	byTerm  ordered.Map // the keys are term, separator, group
	byGroup ordered.Map // the keys are group, separator, term
	bytes   int
	digest  uint64
}

const separator = "\x00"

// AddSteps is the work of adding one membership.
const AddSteps = 32

// MembershipBytes estimates the memory of a membership from the lengths of its term and its group.
func MembershipBytes(termBytes, groupBytes int) int {
	const nodeBytes = 70 // including the separator and the average rounding of the key
	return 2 * (nodeBytes + termBytes + groupBytes)
}

// Bytes returns the accounted memory of the table.
func (t Table) Bytes() int { return t.bytes }

// Digest returns a hash of the memberships that does not depend on their order. The digest of an empty table is 0.
func (t Table) Digest() uint64 { return t.digest }

// Len returns the number of memberships.
func (t Table) Len() int { return t.byTerm.Len() }

// With returns the table with a term in a group. REQUIRES: the term is in lower case, and neither has a zero byte.
func (t Table) With(term, group string) Table {
	if key := term + separator + group; t.byTerm.Get(key) == nil {
		return t.toggle(key)
	}
	return t
}

// toggle adds the membership with a key of byTerm, or removes the membership if the table has it.
func (t Table) toggle(key string) Table {
	term, group, _ := strings.Cut(key, separator)
	value := any(true)
	bytes := MembershipBytes(len(term), len(group))
	if t.byTerm.Get(key) != nil {
		value, bytes = nil, -bytes
	}
	return Table{
		byTerm: t.byTerm.With(key, value), byGroup: t.byGroup.With(group+separator+term, value),
		bytes: t.bytes + bytes, digest: t.digest ^ xxh3.HashString(key),
	}
}

// All yields the memberships, ordered by term and then by group.
func (t Table) All(yield func(term, group string) bool) {
	t.byTerm.All(func(key string, _ any) bool {
		term, group, _ := strings.Cut(key, separator)
		return yield(term, group)
	})
}

// EachSynonym yields the terms of each group of a word, including the word itself, until yield returns false.
func (t Table) EachSynonym(word string, yield func(term string) bool) {
	eachPartner(t.byTerm, word, func(group string) bool { return eachPartner(t.byGroup, group, yield) })
}

// eachPartner yields the second halves of the keys with a first half. It returns false if yield has.
func eachPartner(m ordered.Map, first string, yield func(second string) bool) (continues bool) {
	prefix, continues := first+separator, true
	m.Ascend(prefix, func(key string, _ any) bool {
		second, found := strings.CutPrefix(key, prefix)
		continues = !found || yield(second)
		return found && continues
	})
	return continues
}

// A patch lists the memberships that only one of two tables has: version (length key){...} digest(8). The digest is
// that of the resulting table, so a patch fails on any table but its base.
const (
	patchVersion = 1
	digestBytes  = 8
)

// PatchFrom returns the patch that turns base into t, or nil if the tables are equal. If t was derived from base, the
// time depends only on the changes.
func (t Table) PatchFrom(base Table) (patch []byte) {
	ordered.Diff(base.byTerm, t.byTerm, func(key string, _, _ any) {
		if patch == nil {
			patch = []byte{patchVersion}
		}
		patch = append(binary.AppendUvarint(patch, uint64(len(key))), key...)
	})
	if patch == nil {
		return nil
	}
	return binary.LittleEndian.AppendUint64(patch, t.digest)
}

// Patched returns the table after a patch, and whether the patch is valid for t. Patched reports its steps to work.
func (t Table) Patched(patch []byte, work func(steps int)) (_ Table, ok bool) {
	r := binread.Reader{Rest: patch}
	if r.Byte() != patchVersion {
		return t, false
	}
	for r.Left() > digestBytes && !r.Failed {
		t = t.toggle(r.Text())
		work(AddSteps)
	}
	return t, r.Uint64() == t.digest && !r.Failed
}
