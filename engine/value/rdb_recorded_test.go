package value

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/intset"
)

// The expected digests in this file were recorded with an unoptimized implementation, which read and compressed one
// element or byte at a time.

func checkDigest(t *testing.T, want string, run func(out io.Writer)) {
	t.Helper()
	h := sha256.New()
	run(h)
	if got := fmt.Sprintf("%x", h.Sum(nil)[:8]); got != want {
		t.Errorf("the digest is %s, and was recorded as %s", got, want)
	}
}

// payloadMaker generates random RDB values. On average, one in every odd elements is unusual, and may be invalid.
type payloadMaker struct {
	*rand.Rand
	odd  int
	ints bool
}

func (m *payloadMaker) isOdd() bool { return m.IntN(m.odd) == 0 }

func (m *payloadMaker) name(i int) []byte {
	switch {
	case m.isOdd():
		lengths := []int{0, 1, 63, 64, 65, 125, 126, 255, 256, 504, 505, 512, 513, 5000}
		return bytes.Repeat([]byte{'a' + byte(m.IntN(26))}, lengths[m.IntN(len(lengths))])
	case m.isOdd():
		return m.name(m.IntN(i + 1))
	case m.ints != m.isOdd():
		return strconv.AppendInt(nil, int64(i-3)<<(i%5*9)|1<<(i%5*9)>>1, 10)
	}
	return fmt.Appendf(nil, "%05d", i)
}

func (m *payloadMaker) score(i int) []byte {
	odd := []string{"-0", "inf", "-inf", "nan", "1.50", "01.5", "1.", ".5", "0.0001", "0.00001", "1e-05", "1e+17", "x",
		"9007199254740993", "0.10000000000000001", "0.30000000000000004", "-0.5",
		"99999.9999999999", "99999.99999999999"}
	if m.isOdd() {
		return []byte(odd[m.IntN(len(odd))])
	}
	return strconv.AppendFloat(nil, float64(i/2-4)/4, 'f', -1, 64)
}

// pack appends a listpack of n entries to p. Each entry has one element from each of the generators in parts.
func (m *payloadMaker) pack(p []byte, n int, parts ...func(int) []byte) []byte {
	var elements []byte
	for i := range n * len(parts) {
		text := parts[i%len(parts)](i / len(parts))
		switch number, isInt := ParseInt(text); {
		case len(text) < 64 && m.isOdd():
			elements = append(append(append(elements, 0x80|byte(len(text))), text...), byte(len(text)+1))
		case len(text) < 64 && m.isOdd():
			elements = append(append(append(elements, 0xE0, byte(len(text))), text...), byte(len(text)+2))
		case isInt && m.isOdd():
			elements = append(binary.LittleEndian.AppendUint64(append(elements, 0xF4), uint64(number)), 9)
		default:
			elements = appendElement(elements, text)
		}
	}
	if m.IntN(10) == 0 {
		elements[m.IntN(len(elements))] ^= 1 << m.IntN(8)
	}
	return appendRDBPack(p, elements, n*len(parts))
}

func (m *payloadMaker) value(kind byte, n int) []byte {
	p := []byte{kind}
	switch kind {
	case rdbHashListpack:
		return m.pack(p, n, m.name, m.name)
	case rdbZsetListpack:
		return m.pack(p, n, m.name, m.score)
	case rdbSetListpack:
		return m.pack(p, n, m.name)
	case rdbListQuick2:
		return m.pack(append(m.pack(append(p, 2, 2), n, m.name), 2), n, m.name)
	case rdbSetIntset:
		set := intset.New(nil)
		for range n {
			set, _ = intset.Add(set, m.Int64()>>(63-n%63))
		}
		return appendRDBRaw(p, intset.Widen(set, max(intset.Width(set), 2<<m.IntN(3))))
	case rdbStream2:
		s := NewStream()
		node := newStreamNode(s.token, StreamID{1, 1}, [][]byte{{'f'}, nil}, nil)
		for i := range n {
			node.append(StreamID{1 + uint64(i), 1}, [][]byte{{'f' + byte(i%7/6)}, m.name(i)}, nil)
		}
		s.Nodes.Set(streamNodeItem{node.ID, node})
		s.Length, s.First, s.Last, s.Added = n, node.ID, node.last, int64(n)
		return appendRDBStreamAs(nil, s, kind, rdbOutput{})
	}
	p = appendRDBLen(p, n)
	for i := range n {
		switch p = appendRDBString(p, m.name(i)); kind {
		case rdbHash:
			p = appendRDBString(p, m.name(i))
		case rdbZset:
			text := m.score(i)
			p = append(append(p, byte(len(text))), text...)
		case rdbZset2:
			score, _ := strconv.ParseFloat(string(m.score(n-i)), 64) // 0 for a text that is no number
			p = binary.LittleEndian.AppendUint64(p, math.Float64bits(score))
		}
	}
	return p
}

// Decoding valid, unusual and corrupt payloads must give the same values, and report the same work to the meter, as
// when the digest was recorded.
func TestPayloadsAreReadAsRecorded(t *testing.T) {
	kinds := []byte{rdbHashListpack, rdbZsetListpack, rdbSetListpack, rdbListQuick2, rdbSetIntset, rdbStream2,
		rdbHash, rdbSet, rdbZset, rdbZset2}
	sizes := []int{1, 2, 3, 7, 8, 9, 10, 20, 64, 65, 128, 129, 300, 512, 513, 1100}
	m, valid := payloadMaker{Rand: rand.New(rand.NewPCG(4, 8))}, 0
	checkDigest(t, "3821f185a1255833", func(out io.Writer) {
		for i := range 2500 {
			w := Workspace{Config: &Config{Limits: DefaultLimits(), Seed: [4]uint64{uint64(i)}}}
			if i%7 == 0 {
				w.Config.Limits = Limits{m.IntN(9) - 2, m.IntN(12), m.IntN(30), m.IntN(12), m.IntN(12), m.IntN(30),
					m.IntN(12), m.IntN(30), 0, 0, 0}
			}
			n := sizes[m.IntN(len(sizes))]
			if i < len(kinds) {
				n = 12000
			}
			m.odd, m.ints = []int{4 * n, 20 * n, 1 << 30}[m.IntN(3)], m.IntN(3) == 0
			p := m.value(kinds[i%len(kinds)], n)
			if m.IntN(10) == 0 {
				p[1+m.IntN(len(p)-1)] ^= 1 << m.IntN(8)
			}
			room := 1 << (10 + m.IntN(30))
			meter := RDBMeter{
				Work: func(steps int) { fmt.Fprintln(out, "steps", steps) },
				Fits: func(bytes int) bool { fmt.Fprintln(out, "bytes", bytes); return bytes < room },
			}
			v, ok := meter.Read(&w, p, RDBVersion72, 1<<20)
			fmt.Fprintln(out, i, ok)
			if !ok {
				continue
			}
			valid++
			isObject := v.Object != nil || isInlined(v.Encoding)
			if isInlined(v.Encoding) {
				v.Encoding, v.Blob = 0, EncodeInlined(nil, v.Blob)
			} else if isObject {
				v.Blob = encodeObject(nil, v.Object)
			}
			fmt.Fprintf(out, "%d %d %d %t %s\n", v.Type, v.Encoding, v.Len, isObject, v.Blob)
		}
	})
	if valid < 1250 {
		t.Errorf("only %d payloads were valid", valid)
	}
}

func TestCompressionIsAsRecorded(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 9))
	checkDigest(t, "e32fb4722cf69dbb", func(out io.Writer) {
		for range 2000 {
			in, size, letters := []byte{0}, 1<<r.IntN(14)+r.IntN(64), 1+r.IntN(1+r.IntN(256))
			for len(in) < size {
				from := r.IntN(len(in))
				for n := r.IntN(1 << r.IntN(10)); n > 0 && letters%3 != 0; n-- {
					in, from = append(in, in[from]), from+1
				}
				in = append(in, byte(r.IntN(letters)))
			}
			packed := slices.Clone(appendRDBRaw(nil, in[:size]))
			packed[r.IntN(len(packed))] ^= byte(r.IntN(2) << r.IntN(8))
			d := rdbReader{decoder: decoderIn(packed), room: 1 << 20}
			fmt.Fprintf(out, "%s %s %d\n", packed, d.string(), d.steps)
		}
	})
}

// Adding, merging and counting must give the same bytes and results as when the digest was recorded, even for corrupt
// HyperLogLogs.
func TestHyperLogLogIsAsRecorded(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 1))
	checkDigest(t, "0112bb0c3f608ecb", func(out io.Writer) {
		for range 150 {
			var u HLLUnion
			var b []byte
			bytesMax, ok, spread := []int{100, 3000, 20000}[r.IntN(3)], true, 16<<r.IntN(11)
			for range 1 + r.IntN(3) {
				b = NewHLL(nil)
				for range r.IntN(2 << r.IntN(11)) { // a small spread gives runs of equal registers
					b, _, _ = hllRaise(b, r.IntN(spread), 1+r.IntN(2)+r.IntN(500)/499*r.IntN(50), bytesMax)
				}
				if r.IntN(15) == 0 {
					b[hllHead+r.IntN(len(b)-hllHead)] = byte(r.Uint32())
				}
				element := strconv.AppendUint(nil, r.Uint64(), 10)
				mayChange := MayChangeHLL(b, element)
				added, changed, isValid := AddHLL(slices.Clone(b), element, bytesMax)
				fmt.Fprintf(out, "%s %t %t\n", added, changed, isValid)
				var one HLLUnion
				isValid = one.Add(b)
				for range 2 { // the second count is cached
					n, counted := CountHLL(nil, b)
					if counted != isValid || counted && n != one.Count() || changed && !mayChange {
						t.Fatalf("%q: count %d, %t; may change: %t", b, n, counted, mayChange)
					}
				}
				ok = ok && u.Add(b)
			}
			fmt.Fprintln(out, ok)
			if ok {
				b, ok = u.AddTo(b, bytesMax)
				fmt.Fprintf(out, "%d %s %t\n", u.Count(), b, ok)
			}
		}
	})
}

// Stream nodes with one corrupted byte must be accepted, rejected and metered exactly as when the digest was recorded.
func TestStreamNodesAreReadAsRecorded(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	checkDigest(t, "aef4d33673837c1d", func(out io.Writer) {
		for i := range 3000 {
			s, n := NewStream(), 1+r.IntN(1<<r.IntN(8))
			entry := slices.Repeat([][]byte{{'f'}, {'0' + byte(r.IntN(20))}}, []int{1, 1, 2, 16, 17}[r.IntN(5)])
			node := newStreamNode(s.token, StreamID{1, 1}, entry, nil)
			for j := range n {
				node.append(StreamID{1 + uint64(j*j), 1 - uint64(j%2)}, entry, nil)
			}
			elements, _ := elementsCheck(node.buf)
			body := append(appendIntElement(appendIntElement(nil, int64(n)), 0), node.buf...)
			body[r.IntN(len(body))] ^= byte(r.IntN(2) << r.IntN(8))
			p := appendRDBString([]byte{rdbStream, 1}, appendRawStreamID(nil, node.ID))
			p = append(appendRDBStreamID(appendRDBLen(appendRDBPack(p, body, elements+2), n), node.last), 0)
			v, ok := RDBMeter{
				Work: func(steps int) { fmt.Fprintln(out, "steps", steps) },
				Fits: func(bytes int) bool { fmt.Fprintln(out, "bytes", bytes); return i%9 != 0 },
			}.Read(&Workspace{Config: &Config{}}, p, RDBVersion72, 1<<20)
			fmt.Fprintln(out, ok)
			if ok {
				fmt.Fprintf(out, "%s\n", encodeObject(nil, v.Object))
			}
		}
	})
}
