package value

import "github.com/laurocaetano/foxtail/engine/keyspace"

// EncodingAt returns the OBJECT ENCODING reply for a value under size limits that may differ from the limits it was
// built with. The parameter kept holds the limits used for storage, and shown holds the limits that clients see.
func EncodingAt(rec keyspace.Record, kept, shown *Limits) string {
	switch TypeOf(rec) {
	case TypeList:
		if shown.ListMaxListpackSize != kept.ListMaxListpackSize {
			return listEncodingAt(rec, shown.ListMaxListpackSize)
		}
	case TypeHash:
		h := ReadHash(rec, true)
		f := fit{entries: shown.HashMaxListpackEntries, value: shown.HashMaxListpackValue}
		name := f.name("hashtable", h.Len(), func(take func(Element) bool) {
			h.Each(func(field, value Element) bool { return take(field) && take(value) })
		})
		if h.timed != nil && name == "listpack" {
			return "listpackex"
		}
		return name
	case TypeZset:
		z := ReadZset(rec, true)
		f := fit{entries: shown.ZsetMaxListpackEntries, value: shown.ZsetMaxListpackValue}
		return f.name("skiplist", z.Len(), func(take func(Element) bool) {
			z.Ascend(0, func(r ZsetEntry) bool { return take(r.Member) })
		})
	case TypeSet:
		s := ReadSet(rec, true)
		f := fit{entries: shown.SetMaxListpackEntries, value: shown.SetMaxListpackValue}
		if s.kind == setInts {
			if s.Len() <= shown.SetMaxIntsetEntries {
				return "intset"
			}
			if shown.SetMaxIntsetEntries > 0 {
				return "hashtable"
			}
		}

		// f.name clears f.ints if it finds a member that is not an integer.
		f.ints = s.kind == setTable && s.Len() <= shown.SetMaxIntsetEntries
		name := f.name("hashtable", s.Len(), func(take func(Element) bool) { s.Each(take) })
		switch {
		case s.timed != nil && name == "listpack":
			return "listpackex"
		case s.timed == nil && f.ints:
			return "intset"
		}
		return name
	}
	return EncodingOf(rec)
}

// fit checks whether elements are few and short enough for a listpack.
type fit struct {
	entries, value int
	ints           bool // all elements seen so far are integers
}

// fitMax bounds the work of OBJECT ENCODING. A collection with more elements is reported in its large encoding without
// being inspected.
const fitMax = 1 << 16

func (f *fit) name(big string, n int, each func(take func(Element) bool)) string {
	if n > fitMax {
		f.ints = false
		return big
	}
	small := n <= f.entries
	each(func(e Element) bool {
		small = small && e.Len() <= f.value
		f.ints = f.ints && isIntElement(e)
		return small || f.ints
	})
	if small {
		return "listpack"
	}
	return big
}

func isIntElement(e Element) bool {
	if e.IsInt {
		return true
	}
	_, ok := ParseInt(e.Str)
	return ok
}

// listEncodingAt returns the encoding name that a list would have if list-max-listpack-size were set to size: a number
// of elements, or -1 to -5 for 4 to 64 KiB.
func listEncodingAt(rec keyspace.Record, size int) string {
	n, bytes := 0, 0
	if l, _ := rec.Object().(*List); l != nil {
		n, bytes = l.Len(), l.bytes
	} else {
		n, bytes = packLen(rec.Value()), len(rec.Value())-packHead
	}

	var fits bool
	if size >= 0 {
		fits = n <= max(size, 1) && bytes <= 8<<10
	} else {
		fits = bytes+rdbPackOverhead <= 4<<10<<(min(-size, 5)-1)
	}
	if fits {
		return "listpack"
	}
	return "quicklist"
}
