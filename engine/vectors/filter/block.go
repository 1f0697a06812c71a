package filter

import (
	"math"
	"math/bits"
	"slices"
	"strings"
)

// These constants limit how much of one element's JSON attributes is stored in columns. They bound the time of Set,
// and of evaluating a filter on one block.
const (
	textFieldsMax  = 64
	textMembersMax = 64  // the total members of an element's lists
	nameLenMax     = 128 // the length of a field name
	sharedLenMax   = 256 // a longer string is not compared with those that the column has
)

// These constants are the accounted sizes in bytes of the column structures, including spare slice capacity.
const (
	blockBytes   = 80
	textBytes    = 20
	columnBytes  = 128
	membersBytes = 64
	numberBytes  = 20
	stringBytes  = 40
)

// block holds the attributes of 64 consecutive slots. Subsets of these slots are represented as uint64 bit masks.
type block struct {
	slots   uint64 // the slots that have attributes
	partial uint64 // the slots with fields that were omitted from the columns
	fields  []field
	texts   []string // the JSON texts, in slot order
	owner   *owner
}

// field is a block's directory entry for a column. The hash of the name lets lookups skip other columns without
// loading them.
type field struct {
	hash   uint32
	slots  uint64 // the slots that have the field
	column *column
}

type column struct {
	name string
	values
	members *values // the members of list values; nil if the column has no lists
	owner   *owner
}

// values maps each distinct value to the mask of slots that have it. No entry has an empty mask.
type values struct {
	numbers      []numberEntry
	strings      []stringEntry
	nulls, lists uint64
}

type numberEntry struct {
	num   float64
	slots uint64
}

type stringEntry struct {
	text      string
	slots     uint64
	hash      uint32
	isNumeric bool // the string converts to a non-zero number
}

// hashOf hashes the length and at most 64 bytes of s. Comparing hashes first avoids most string comparisons and their
// cache misses.
func hashOf(s string) uint32 {
	h := uint32(len(s))
	for i := 0; i < len(s); i++ {
		if i == 32 {
			i = max(i, len(s)-32)
		}
		h = (h ^ uint32(s[i])) * 16777619
	}
	return h
}

// rank returns how many slots before a place have attributes.
func (b *block) rank(place int) int { return bits.OnesCount64(b.slots & (1<<place - 1)) }

// text returns the attributes of a slot that has some.
func (b *block) text(place int) string { return b.texts[b.rank(place)] }

func (b *block) field(name string, hash uint32) *field {
	for i := range b.fields {
		if f := &b.fields[i]; f.hash == hash && f.column.name == name {
			return f
		}
	}
	return nil
}

// writer changes one slot of a block that is not shared.
type writer struct {
	block  *block
	totals *totals
	place  int
	bit    uint64
}

func (w *writer) add(json string) {
	b := w.block
	b.texts = slices.Insert(b.texts, b.rank(w.place), json)
	b.slots |= w.bit
	w.totals.texts++
	w.totals.textBytes += int64(len(json))
	if !w.addFields(json) {
		b.partial |= w.bit
		w.totals.partialBytes += int64(len(json))
	}
}

// addFields adds the top-level fields of json to the block's columns. It returns false if a limit forced it to omit a
// field.
func (w *writer) addFields(json string) (complete bool) {
	var room [textFieldsMax]string
	seen := room[:0]
	membersLeft := textMembersMax
	complete = true
	eachField(json, func(name string, at int) bool {
		if len(seen) == textFieldsMax || len(name) > nameLenMax {
			complete = false
			return len(seen) < textFieldsMax
		}

		// Only the first field of a name counts, and a name that no expression can spell needs no column.
		repeated := slices.Contains(seen, name)
		seen = append(seen, name)
		if repeated || name == "" || skip(name, 0, isNameByte) < len(name) {
			return true
		}

		v, end := readValue(json, at)
		members := 0
		if end >= 0 && v.kind == kindList {
			eachMember(v.text, func(value) bool { members++; return members <= membersLeft })
		}

		if members > membersLeft {
			complete = false
		} else if end >= 0 {
			membersLeft -= members
			w.addField(name, v)
		}
		return true
	})
	return complete
}

// addField records the slot's value in the column for name, which it creates if necessary. The members of a list are
// recorded too, for the operator "in".
func (w *writer) addField(name string, v value) {
	b, hash := w.block, hashOf(name)
	f := b.field(name, hash)
	if f == nil {
		b.fields = append(b.fields, field{hash: hash, column: &column{name: strings.Clone(name), owner: b.owner}})
		f = &b.fields[len(b.fields)-1]
		w.totals.columnBytes += columnBytes + int64(len(name))
	}

	f.slots |= w.bit
	c := w.own(f)
	w.addValue(&c.values, v)
	if v.kind != kindList {
		return
	}

	if c.members == nil {
		c.members = new(values)
		w.totals.columnBytes += membersBytes
	}
	eachMember(v.text, func(member value) bool { w.addValue(c.members, member); return true })
}

// addValue records that the writer's slot has the value v. Each distinct number or string is stored once, with a bit
// mask of the slots that have it.
func (w *writer) addValue(to *values, v value) {
	switch v.kind {
	case kindNull:
		to.nulls |= w.bit
	case kindList:
		to.lists |= w.bit
	case kindString:
		w.addString(to, v)
	default:
		for i := range to.numbers {
			if e := &to.numbers[i]; math.Float64bits(e.num) == math.Float64bits(v.num) {
				e.slots |= w.bit
				return
			}
		}
		to.numbers = append(to.numbers, numberEntry{v.num, w.bit})
		w.totals.columnBytes += numberBytes
	}
}

// addString records that the writer's slot has the string v. While only one slot has the string, the entry points into
// that slot's JSON text. A shared string is copied, because it would otherwise keep the whole text alive after that
// slot is removed.
func (w *writer) addString(to *values, v value) {
	hash := hashOf(v.text)
	for i := range to.strings {
		if e := &to.strings[i]; e.hash == hash && len(v.text) <= sharedLenMax && e.text == v.text {
			if e.slots&(e.slots-1) == 0 {
				e.text = strings.Clone(e.text)
			}
			e.slots |= w.bit
			return
		}
	}
	to.strings = append(to.strings, stringEntry{v.text, w.bit, hash, v.number() != 0})
	w.totals.columnBytes += stringBytes
}

// own returns the column of a field, which it copies if it is shared.
func (w *writer) own(f *field) *column {
	if c := f.column; c.owner != w.block.owner {
		f.column = &column{name: c.name, values: c.clone(), owner: w.block.owner}
		if c.members != nil {
			f.column.members = new(c.members.clone())
		}
	}
	return f.column
}

func (v *values) clone() values {
	return values{slices.Clone(v.numbers), slices.Clone(v.strings), v.nulls, v.lists}
}

// remove deletes the JSON text and the column values of the writer's slot, and drops the columns that become empty.
func (w *writer) remove() {
	b := w.block
	size := int64(len(b.text(w.place)))
	w.totals.texts--
	w.totals.textBytes -= size
	if b.partial&w.bit != 0 {
		w.totals.partialBytes -= size
	}

	i := b.rank(w.place)
	if len(b.texts) <= cap(b.texts)/4+1 {
		// Concat allocates a new slice, which releases the mostly unused capacity.
		b.texts = slices.Concat(b.texts[:i], b.texts[i+1:])
	} else {
		b.texts = slices.Delete(b.texts, i, i+1)
	}
	b.slots &^= w.bit
	b.partial &^= w.bit

	for i := len(b.fields) - 1; i >= 0; i-- {
		f := &b.fields[i]
		if f.slots&w.bit == 0 {
			continue
		}

		c := w.own(f)
		w.removeValues(&c.values)
		if c.members != nil {
			w.removeValues(c.members)
			if c.lists == 0 {
				c.members = nil
				w.totals.columnBytes -= membersBytes
			}
		}

		f.slots &^= w.bit
		if f.slots == 0 {
			w.totals.columnBytes -= columnBytes + int64(len(c.name))
			b.fields = without(b.fields, i)
		}
	}
}

// removeValues clears the writer's slot from the mask of every value, and drops the values that no slot has any more.
func (w *writer) removeValues(from *values) {
	from.nulls &^= w.bit
	from.lists &^= w.bit
	for i := len(from.numbers) - 1; i >= 0; i-- {
		from.numbers[i].slots &^= w.bit
		if from.numbers[i].slots == 0 {
			from.numbers = without(from.numbers, i)
			w.totals.columnBytes -= numberBytes
		}
	}
	for i := len(from.strings) - 1; i >= 0; i-- {
		from.strings[i].slots &^= w.bit
		if from.strings[i].slots == 0 {
			from.strings = without(from.strings, i)
			w.totals.columnBytes -= stringBytes
		}
	}
}

// without puts the last element in place of s[i]. It gives back memory when three quarters are unused.
func without[T any](s []T, i int) []T {
	last := len(s) - 1
	s[i] = s[last]
	clear(s[last:])
	if last < cap(s)/4 {
		return append([]T(nil), s[:last]...)
	}
	return s[:last]
}
