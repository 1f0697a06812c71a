package core

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/engine/vectors"
)

// The reads of vector sets that do not search.

// without ends a read that has found no set, or no element: with the error if there is one, else with a reply.
func (v *vectorCall) without(fault Error, reply func(Reply)) Error {
	if fault == "" {
		reply(v.Reply)
	}
	return fault
}

func emptyArray(r Reply) { r.Array(0) }

var _ = vectorCommand("vcard", 2, ReadOnly|Fast, cmdVcard, KeyRO)

func cmdVcard(v *vectorCall) Error {
	s, fault := v.set()
	if s == nil {
		return v.without(fault, func(r Reply) { r.Int(0) })
	}
	v.Int(int64(s.Len()))
	return ""
}

var _ = vectorCommand("vdim", 2, ReadOnly|Fast, cmdVdim, KeyRO)

func cmdVdim(v *vectorCall) Error {
	s, fault := v.set()
	if s == nil {
		return v.without(fault, func(r Reply) { r.Err("ERR key does not exist") })
	}
	v.Int(int64(s.Dim()))
	return ""
}

var _ = vectorCommand("vismember", 3, ReadOnly|Cheap, cmdVismember, KeyRO)

func cmdVismember(v *vectorCall) Error {
	s, _, fault := v.element()
	if fault == "" {
		v.Bool(s != nil)
	}
	return fault
}

var _ = vectorCommand("vgetattr", 3, ReadOnly|Fast, cmdVgetattr, KeyRO|KeyAccess)

func cmdVgetattr(v *vectorCall) Error {
	s, slot, fault := v.element()
	if s == nil {
		return v.without(fault, Reply.Null)
	}
	if affords(v.Call, len(s.Attributes(slot))/bytesPerStep) {
		v.replyAttributes(s, slot)
	}
	return ""
}

func (v *vectorCall) replyAttributes(s *value.VectorSet, slot uint32) {
	if json := s.Attributes(slot); json != "" {
		v.BulkString(json)
		v.did(len(json) / bytesPerStep)
	} else {
		v.Null()
	}
}

// vectorFormNames are Redis' names of the forms.
var vectorFormNames = [...]string{vectors.Bytes: "int8", vectors.Bits: "bin", vectors.Floats: "f32"}

var _ = vectorCommand("vemb", -3, ReadOnly|Fast, cmdVemb, KeyRO|KeyAccess)

func cmdVemb(v *vectorCall) Error {
	for _, word := range v.Args[3:] {
		if !EqualFold(word, "raw") {
			return "ERR invalid option"
		}
	}
	s, slot, fault := v.element()
	switch {
	case s == nil:
		return v.without(fault, Reply.Null)
	case len(v.Args) > 3:
		v.replyRaw(s, slot)
	case affords(v.Call, s.Dim()):
		v.vector = s.Index().Store().Vector(v.vector[:0], slot)
		v.Array(len(v.vector))
		for _, x := range v.vector {
			v.Double(float64(x))
			v.did(1)
		}
	}
	return ""
}

func (v *vectorCall) replyRaw(s *value.VectorSet, slot uint32) {
	raw, form := s.Index().Store().Raw(nil, slot), s.Index().Options().Form
	if form == vectors.Bytes {
		v.Array(4)
	} else {
		v.Array(3)
	}
	v.Status(vectorFormNames[form])
	v.Bulk(raw.Data)
	if v.Double(float64(raw.Length)); form == vectors.Bytes {
		v.Double(float64(raw.Range))
	}
}

var _ = vectorCommand("vinfo", 2, ReadOnly|Fast, cmdVinfo, KeyRO)

func cmdVinfo(v *vectorCall) Error {
	s, fault := v.set()
	if s == nil {
		return v.without(fault, Reply.NullArray)
	}
	o, inputDim := s.Index().Options(), 0
	if p := s.Projection(); p != nil {
		inputDim = p.In()
	}
	figures := [...]struct {
		name string
		n    int64
	}{
		{"hnsw-m", int64(o.M)}, {"vector-dim", int64(o.Dim)}, {"projection-input-dim", int64(inputDim)},
		{"size", int64(s.Len())}, {"max-level", 0}, {"attributes-count", int64(s.Columns().Len())},
		{"vset-uid", int64(s.ID())}, {"hnsw-max-node-uid", int64(s.Added())},
		{"links-pending", int64(s.Index().Pending())},
	}
	v.Map(1 + len(figures))
	v.Status("quant-type")
	v.Status(vectorFormNames[o.Form])
	for _, f := range figures {
		v.Status(f.name)
		v.Int(f.n)
	}
	return ""
}

var _ = vectorCommand("vrandmember", -2, ReadOnly, cmdVrandmember, KeyRO|KeyAccess)

func cmdVrandmember(v *vectorCall) Error {
	o := randOptions{count: 1}
	if len(v.Args) > 3 {
		return v.Command().ArityError()
	}
	if len(v.Args) == 3 {
		n, ok := value.ParseInt(v.Args[2])
		switch {
		case !ok:
			return "ERR COUNT value is not an integer"
		case n == 0: // whatever the key holds
			v.Array(0)
			return ""
		}
		n = max(n, -math.MaxInt64)
		o = randOptions{counted: true, repeats: n < 0, count: max(n, -n)}
	}
	s, fault := v.set()
	if s == nil && o.counted {
		return v.without(fault, emptyArray)
	} else if s == nil {
		return v.without(fault, Reply.Null)
	}
	picks := min(o.count, repliesMax)
	if !o.repeats {
		picks = min(picks, int64(s.Len()))
	}
	if !affords(v.Call, cost(int(picks), s.NameBytes()/s.Len()/bytesPerStep)) {
		return ""
	}
	pickSome := func(r value.Rand, n int, f func(a, b value.Element)) {
		s.RandomSome(r, n, func(name []byte) { f(value.Element{Str: name}, value.Element{}) })
	}
	pick := func(r value.Rand, f func(a, b value.Element)) { f(value.Element{Str: s.Random(r)}, value.Element{}) }
	v.Call.randReply(o, s.Len(), pick, pickSome, nil)
	return ""
}

// nameBound is a bound of VRANGE: "-", "+", or "[" or "(" before a name.
type nameBound []byte

func (b nameBound) isValid() bool {
	return string(b) == "-" || string(b) == "+" || len(b) > 1 && (b[0] == '[' || b[0] == '(')
}

// rank returns how many elements are before the bound. after is the bracket with which that is so for its own name.
func (b nameBound) rank(s *value.VectorSet, after byte) int {
	switch b[0] {
	case '-':
		return 0
	case '+':
		return s.Len()
	}
	rank, found := s.Rank(b[1:])
	if found && b[0] == after {
		rank++
	}
	return rank
}

// rangeBytes bounds the length of n names from a rank on. It reads the names only if they are few.
func rangeBytes(s *value.VectorSet, first, n int) (bytes int) {
	if n > ShortRead || s.NameBytes() < priceMin*bytesPerStep {
		return s.NameBytes()
	}
	for slot := range s.From(first) {
		if n--; n < 0 {
			break
		}
		bytes += len(s.Name(slot))
	}
	return bytes
}

var _ = vectorCommand("vrange", -4, ReadOnly, cmdVrange, KeyRO|KeyAccess)

func cmdVrange(v *vectorCall) Error {
	count, ok := int64(-1), true
	if len(v.Args) == 5 {
		count, ok = value.ParseInt(v.Args[4])
	}
	start, end := nameBound(v.Args[2]), nameBound(v.Args[3])
	switch {
	case len(v.Args) > 5:
		return v.Command().ArityError()
	case !ok:
		return "ERR invalid COUNT value"
	case !start.isValid():
		return "ERR invalid start range format"
	case !end.isValid():
		return "ERR invalid end range format"
	case start[0] == '+' || end[0] == '-':
		return "ERR '-' can only be used as first argument, '+' only as second"
	}
	s, fault := v.set()
	if s == nil {
		return v.without(fault, emptyArray)
	}
	first := start.rank(s, '(')
	n := max(0, end.rank(s, '[')-first)
	if count >= 0 {
		n = int(min(int64(n), count))
	}
	if v.tooSlow(n + rangeBytes(s, first, n)/bytesPerStep) {
		return ""
	}
	v.Array(n)
	for slot := range s.From(first) {
		if n--; n < 0 {
			break
		}
		v.Call.element(value.Element{Str: s.Name(slot)})
	}
	return ""
}
