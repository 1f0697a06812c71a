package value

import (
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// decodedEntries returns the entries that the decoder of RESTORE finds in a payload of a basic RDB type, in the form of
// EachPlainEntry.
func decodedEntries(p []byte, stringBytesMax int64) (entries map[string]string, ok bool) {
	// Without the packed encoding, a sorted set keeps the sign of a score of -0.
	w := Workspace{Config: &Config{Limits: DefaultLimits()}}
	w.Config.Limits.ZsetMaxListpackEntries = 0
	if _, ok := w.ReadRDB(p, RDBVersion72, stringBytesMax); !ok {
		return nil, false
	}

	entries = map[string]string{}
	d := rdbReader{decoder: decoderIn(p), room: stringBytesMax, itemRoom: stringBytesMax, scratch: new(rdbScratch)}
	d.size = func() int { return 0 }
	switch kind := d.Byte(); kind {
	case rdbHash:
		h := w.Hash(keyspace.Record{}, false, nil)
		ok = d.plainHash(&h)
		h.Each(func(field, value Element) bool {
			entries[string(field.Append(nil))] = string(value.Append(nil))
			return true
		})
	case rdbSet:
		s := w.Set(keyspace.Record{}, false, nil)
		ok = d.plainSet(&s)
		s.Each(func(member Element) bool {
			entries[string(member.Append(nil))] = ""
			return true
		})
	case rdbZset2:
		z := w.Zset(keyspace.Record{}, false, nil)
		ok = d.plainZset(kind, &z)
		z.Ascend(0, func(e ZsetEntry) bool {
			score := binary.LittleEndian.AppendUint64(nil, math.Float64bits(e.Score))
			entries[string(e.Member.Append(nil))] = string(score)
			return true
		})
	}
	return entries, ok
}

// EachPlainEntry must find the same entries as the decoder. It may accept more payloads only if they are empty, or have
// a duplicate or a score that is NaN, because the caller can see those faults in the entries.
func FuzzEachPlainEntry(f *testing.F) {
	m := payloadMaker{Rand: rand.New(rand.NewPCG(1, 6))}
	for _, kind := range []byte{rdbHash, rdbSet, rdbZset2, rdbZset, rdbSetListpack} {
		for _, n := range []int{0, 1, 9, 130} {
			for _, odd := range []int{4, 1 << 30} {
				m.odd, m.ints = odd, !m.ints
				p := m.value(kind, n)
				f.Add(p)
				f.Add(p[:len(p)-1])
				f.Add(append(slices.Clone(p), 0))
			}
		}
	}

	f.Fuzz(func(t *testing.T, p []byte) {
		const stringBytesMax = 1 << 20
		got, isValid := map[string]string{}, true
		ok := EachPlainEntry(p, stringBytesMax, func(name, rest []byte) {
			_, isDuplicate := got[string(name)]
			isNaN := p[0] == rdbZset2 && len(rest) == 8 && math.IsNaN(scoreOf(rest))
			isValid = isValid && !isDuplicate && !isNaN
			got[string(name)] = string(rest)
		})
		isValid = isValid && ok && len(got) > 0

		if len(p) == 0 || !slices.Contains([]byte{rdbHash, rdbSet, rdbZset2}, p[0]) {
			if ok || len(got) > 0 {
				t.Fatalf("a payload of another type has the entries %q", got)
			}
			return
		}
		want, isDecoded := decodedEntries(p, stringBytesMax)
		if isValid != isDecoded {
			t.Fatalf("the entries are valid: %v; the decoder accepts the payload: %v", isValid, isDecoded)
		}
		if isValid && !maps.Equal(got, want) {
			t.Fatalf("the entries are %q, but the decoder finds %q", got, want)
		}
	})
}
