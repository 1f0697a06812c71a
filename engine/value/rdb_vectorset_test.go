package value

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/rdbmodule"
	"github.com/laurocaetano/foxtail/engine/vectors"
)

// setsOfRedis has DUMP payloads of vector sets from Redis 8.0 and 8.8, in hexadecimal and without the footer, with
// their expected contents.
var setsOfRedis = []struct{ data, want string }{
	{"0781bde72da2bb1eb40002020202025001020205c0070500050200000207020202800100000002010220020102813f8000000000" +
		"000002803f80000005016105077b226e223a317d05025f81020a020102800100000102010220020202813f800000000000000200" +
		"0210020002813f4ccccd40a0000000",
		`7 [0 0] ; a [2.992 -4] {"n":1}; `},
	{"0781bde72da2bb1eb40002020202025002020205c007050005080000000000000000020702020280010000000201022002010281" +
		"3f8000000000000002803f80000005016105077b226e223a317d0508010000000000000002070201028001000000020102200202" +
		"02813f8000000000000002813f4ccccd40a0000000",
		`7 [-1 -1] ; a [1 -1] {"n":1}; `},
	{"0781bde72da2bb1eb40002020202025000020205c007050005080000000000000000020702020280010000000201022002010281" +
		"3f8000000000000002803f80000005016105077b226e223a317d05089a99193fcdcc4cbf02070201028001000000020102200202" +
		"02813f8000000000000002813f4ccccd40a0000000",
		`7 [0 0] ; a [3 -4] {"n":1}; `},
	{"0781bde72da2bb1eb40002010201025001020102020508f304353ff304353f050161050181020902010280010000010200022002" +
		"0002000210020002813f8000003f3504f400",
		`[0.7071 0.7071] a [-0.7071] ; `},
}

func readVectorSet(p []byte) *VectorSet {
	w := Workspace{Config: &Config{}}
	if v, ok := w.ReadRDB(p, RDBVersionMin, 1<<20); ok {
		s, _ := v.Object.(*VectorSet)
		return s
	}
	return nil
}

func rewritten(s *VectorSet, links bool) *VectorSet {
	p, _, _ := OpenRDB(AppendRDBVectorSet(nil, s, links, nil), RDBVersionMin, false)
	return readVectorSet(p)
}

func describeVectorSet(s *VectorSet, digits int) (text string) {
	if s == nil {
		return "none"
	}
	if p := s.Projection(); p != nil {
		text = fmt.Sprintf("%.*g ", digits, p.AppendRow(nil, p.Out()-1))
	}
	for slot := range s.From(0) {
		v := s.Index().Store().Vector(nil, slot)
		text += fmt.Sprintf("%s %.*g %s; ", s.Name(slot), digits, v, s.Attributes(slot))
	}
	return text
}

func TestRedisVectorSetPayloadsRoundTrip(t *testing.T) {
	for _, test := range setsOfRedis {
		p, _ := hex.DecodeString(test.data)
		s := readVectorSet(p)
		if got := describeVectorSet(s, 4); got != test.want {
			t.Fatalf("got %s, want %s", got, test.want)
		}
		if got := describeVectorSet(rewritten(s, true), 4); got != test.want {
			t.Errorf("written and read again: %s, want %s", got, test.want)
		}
		for n := range p {
			if readVectorSet(p[:n]) != nil {
				t.Errorf("the first %d bytes of %s are read", n, test.want)
			}
		}
	}
}

func randomVectorSet(t testing.TB, n int, form vectors.Form, p *vectors.Projection) *VectorSet {
	r := rand.New(rand.NewPCG(1, 2))
	s := NewVectorSet(0, vectors.IndexOptions{StoreOptions: vectors.StoreOptions{Dim: 3, Form: form}, M: 5}, p)
	for i := range n {
		v := []float32{r.Float32(), -r.Float32(), 100 * r.Float32()}
		if _, _, err := s.Add(fmt.Append(nil, "e", i), v); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// The format that nodes use among themselves must preserve every digit of the vectors, the options, and a projection
// matrix that Redis has generated.
func TestVectorSetWithoutLinksIsExact(t *testing.T) {
	p, _ := vectors.NewProjection(2, 3, []float32{1, 2, 3, 4, 5, 6.5})
	for _, form := range vectorForms {
		s := randomVectorSet(t, 50, form, p)
		again := rewritten(s, false)
		if got, want := describeVectorSet(again, 9), describeVectorSet(s, 9); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
		if again.Index().Options() != s.Index().Options() {
			t.Errorf("the options are %+v, want %+v", again.Index().Options(), s.Index().Options())
		}
	}
}

// vectorPayload returns the RDB value of a vector set that consists of the given numbers and strings.
func vectorPayload(parts ...any) []byte {
	p := binary.BigEndian.AppendUint64([]byte{rdbModule, rdbLen64}, rdbmodule.ID(moduleVectorSet, 0))
	for _, part := range parts {
		switch part := part.(type) {
		case int:
			p = appendModuleNumbers(p, uint64(part))
		case string:
			p = rdbOutput{}.moduleString(p, []byte(part))
		}
	}
	return append(p, moduleEnd)
}

func TestMalformedVectorSetsAreRejected(t *testing.T) {
	const q8, one, notANumber = 16<<8 | 1, 0x3f800000, 0x7fc00000
	element := []any{"a", "\x7f", 5, 1, 0, 0, 32, one}
	with := func(head ...any) []any { return append(head, element...) }
	if readVectorSet(vectorPayload(with(1, 1, q8, 0)...)) == nil {
		t.Fatal("the model is not read")
	}
	if readVectorSet(vectorPayload(1, 1, 16<<8|2, 0, "a", "12345678", 5, 1, 0, 0, 32, notANumber<<32|one)) == nil {
		t.Error("bits are refused for a range that they do not use")
	}
	for name, parts := range map[string][]any{
		"no elements":        {1, 0, q8, 0},
		"no dimensions":      {0, 1, q8, 0, "a", "", 5, 1, 0, 0, 32, one},
		"a huge count":       with(1, math.MaxInt, q8, 0),
		"a short vector":     with(2, 1, q8, 0),
		"an unknown form":    with(1, 1, 16<<8|3, 0),
		"a small M":          with(1, 1, 1<<8|1, 0),
		"a large M":          with(1, 1, 5000<<8|1, 0),
		"an unknown flag":    with(1, 1, q8, 4),
		"a name twice":       append(with(1, 2, q8, 0), element...),
		"a short matrix":     with(1, 1, q8, 1, 2, "1234"),
		"an empty matrix":    with(1, 1, q8, 1, 0, ""),
		"no number, matrix":  with(1, 1, q8, 1, 1, "\x00\x00\xc0\x7f"),
		"no number, length":  {1, 1, q8, 0, "a", "\x7f", 5, 1, 0, 0, 32, notANumber},
		"no number, vector":  {1, 1, 16 << 8, 0, "a", "\x00\x00\xc0\x7f", 5, 1, 0, 0, 32, one},
		"a later version":    {1, 1, q8, 0, "a", "\x7f", 7, 1, 2 << 24, 0, 32, 0, 0, one},
		"a missing layer":    {1, 1, q8, 0, "a", "\x7f", 5, 1, 1, 0, 32, one},
		"links without end":  {1, 1, q8, 0, "a", "\x7f", math.MaxInt, 1, 0, 1 << 30, 1 << 30, one},
		"too many numbers":   {1, 1, q8, 0, "a", "\x7f", 6, 1, 0, 0, 32, one, 0},
		"more after the end": append(with(1, 1, q8, 0), 1),
	} {
		if readVectorSet(vectorPayload(parts...)) != nil {
			t.Errorf("a set with %s is read", name)
		}
	}
}

// An empty vector set in an RDB file creates no key, and a malformed one does not prevent later keys from loading.
func TestEmptyOrMalformedVectorSetsBlockNoOtherKeys(t *testing.T) {
	good, _ := hex.DecodeString(setsOfRedis[0].data)
	file := []byte("REDIS0012")
	for i, p := range [][]byte{vectorPayload(1, 0, 1, 0), vectorPayload(1, 1, 1, 0), good} {
		file = append(append(file, p[0], 1, 'a'+byte(i)), p[1:]...)
	}
	file = append(file, rdbEnd)
	text, _, err := readRDBFile(binary.LittleEndian.AppendUint64(file, rdbChecksum(file)))
	if want := "0 b 0  malformed values (type 7) \n0 c 0 \"\\a"; err != io.EOF || !strings.HasPrefix(text, want) {
		t.Errorf("%v, %s", err, text)
	}
}

type brokenWriter struct{ got []byte }

func (w *brokenWriter) Write(p []byte) (int, error) {
	w.got = append(w.got, p...)
	return 0, io.ErrClosedPipe
}

func TestRDBWriterSendsKeepalivesDuringGraphBuild(t *testing.T) {
	var w brokenWriter
	f := NewRDBWriter(&w, RDBVersionMin, false)
	f.silentSteps = rdbWaitSteps - 100
	graph := f.graphFor(randomVectorSet(t, 100, vectors.Bytes, nil))
	if graph != nil || !errors.Is(f.err, io.ErrClosedPipe) || !bytes.Contains(w.got, []byte("foxtail-wait")) {
		t.Errorf("the work went on after %q, %v", w.got, f.err)
	}
}

func FuzzVectorSetRDB(f *testing.F) {
	for _, test := range setsOfRedis {
		p, _ := hex.DecodeString(test.data)
		f.Add(p)
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		if s := readVectorSet(p); s != nil {
			for _, links := range []bool{false, true} {
				again := rewritten(s, links)
				if again == nil || !slices.Equal(slices.Sorted(again.From(0)), slices.Sorted(s.From(0))) {
					t.Errorf("%s is written as %s", describeVectorSet(s, 9), describeVectorSet(again, 9))
				}
			}
		}
	})
}
