package value

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/bloom"
	"github.com/laurocaetano/foxtail/engine/internal/rdbmodule"
)

func filledBloom(t testing.TB, capacity int64, items int) *bloom.Filter {
	f, err := bloom.New(bloom.Options{ErrorRate: 0.01, Capacity: capacity, Expansion: 2})
	for i := 0; i < items && err == nil; i++ {
		_, err = f.Add(strconv.AppendInt(nil, int64(i), 10))
	}
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// readBloom decodes the payload p in pieces of pieceSize bytes. It returns nil if the payload is not a valid Bloom
// filter.
func readBloom(p []byte, pieceSize int, meter RDBMeter) *bloom.Filter {
	pieces := RDBPieces(slices.Collect(slices.Chunk(p, pieceSize)))
	v, ok := meter.ReadPieces(&Workspace{Config: &Config{}}, pieces, RDBVersionMin, 1<<20)
	if b, isBloom := v.Object.(*Bloom); ok && isBloom {
		return b.Filter
	}
	return nil
}

func isSameBloom(a, b *bloom.Filter) bool {
	return a != nil && bytes.Equal(encodeObject(nil, &Bloom{a}), encodeObject(nil, &Bloom{b}))
}

func TestBloomRoundTrips(t *testing.T) {
	// These sizes cover each way to store a layer: uncompressed, compressed, compressed to more than one piece, and
	// split into pieces.
	for _, size := range [][2]int{{10, 100}, {1000, 3}, {500_000, 2000}, {2_000_000, 2000}} {
		f := filledBloom(t, int64(size[0]), size[1])
		var streamed []byte
		flush := func(p []byte) []byte {
			streamed = append(streamed, p...)
			if len(p) > 4*pieceBytes {
				t.Errorf("%v: a piece has %d bytes", size, len(p))
			}
			return p[:0]
		}
		flush(appendRDBBloom(nil, f, rdbOutput{flush: flush}))
		p := appendRDBBloom(nil, f, rdbOutput{})
		if !bytes.Equal(p, streamed) || !isSameBloom(readBloom(p, 1000, RDBMeter{}), f) {
			t.Errorf("%v: the RDB form differs", size)
		}
		streamed = nil
		flush((&Bloom{f}).EncodePieces(nil, flush))
		obj, err := codecs[TypeBloom].DecodeFrom(bytes.NewReader(streamed), len(streamed))
		if err != nil || !isSameBloom(obj.(*Bloom).Filter, f) {
			t.Errorf("%v: the snapshot form differs: %v", size, err)
		}
	}
}

// oldBloom returns the payload of a Bloom filter with one layer, in the given RedisBloom encoding version. bits is the
// layer's bit array.
func oldBloom(encoding uint64, l bloom.Layer, bits []byte) []byte {
	p := binary.BigEndian.AppendUint64([]byte{rdbModule, rdbLen64}, rdbmodule.ID(moduleBloom, encoding))
	p = appendModuleNumbers(p, l.Count, 1)
	if encoding >= bloomWithFlags {
		p = appendModuleNumbers(p, 5)
	}
	if encoding >= bloomWithExpansion {
		p = appendModuleNumbers(p, 3)
	}
	p = appendModuleDouble(appendModuleNumbers(p, l.Capacity), l.ErrorRate)
	p = appendModuleDouble(appendModuleNumbers(p, l.Hashes), l.BitsPerItem)
	if encoding >= bloomWithBits {
		p = appendModuleNumbers(p, l.Bits, l.Log2Bits)
	}
	return append(appendModuleNumbers(append(append(p, moduleString), bits...), l.Count), moduleEnd)
}

func TestBloomEncodings(t *testing.T) {
	l := bloom.Layer{Capacity: 5, Count: 1, ErrorRate: 0.01, BitsPerItem: 9.585, Hashes: 7, Log2Bits: 6}
	for encoding, want := range [][3]uint64{{47, 32, 2}, {64, 32, 2}, {64, 64, 2}, {64, 64, 2}, {64, 64, 3}} {
		f := readBloom(oldBloom(uint64(encoding), l, appendRDBString(nil, []byte("-1234567"))), 7, RDBMeter{})
		if f == nil {
			t.Fatalf("encoding %d is refused", encoding)
		}
		got := [3]uint64{f.Layer(0).Bits, uint64(f.HashBits()), f.Expansion()}
		if bits := f.AppendBits(nil, 0, 0, 8); got != want || string(bits) != "-1234567" {
			t.Errorf("encoding %d: got %v and %q, want %v", encoding, got, bits, want)
		}
	}
	future := oldBloom(5, l, appendRDBString(nil, []byte("abcdefgh")))
	if got := MissingRDB(future, RDBVersionMin); got != "Bloom filters of encoding 5" ||
		readBloom(future, 7, RDBMeter{}) != nil {
		t.Errorf("encoding 5 is missing as %q, or is read", got)
	}
}

func TestBloomSizeIsMeteredBeforeDecoding(t *testing.T) {
	l := bloom.Layer{Capacity: 5, ErrorRate: 0.01, BitsPerItem: 9.585, Hashes: 7, Bits: 64}
	asked := 0
	meter := RDBMeter{Fits: func(bytes int) bool { asked = bytes; return false }}
	if readBloom(oldBloom(4, l, appendRDBLen(nil, math.MaxInt32)), 100, meter) != nil || asked < math.MaxInt32 {
		t.Errorf("the price is %d bytes", asked)
	}
}

func TestMalformedBloomFilters(t *testing.T) {
	for _, f := range []*bloom.Filter{filledBloom(t, 4, 12), filledBloom(t, 1000, 3)} {
		good := appendRDBBloom(nil, f, rdbOutput{})
		for i := 1; i < len(good); i++ {
			if readBloom(good[:i], 50, RDBMeter{}) != nil {
				t.Errorf("the first %d bytes are accepted", i)
			}
			for _, b := range []byte{0, 1, 0x3f, 0x80, 0x81, 0xc0, 0xc3, 0xe0, 0xff} {
				p := bytes.Clone(good)
				p[i] = b
				got := readBloom(p, 50, RDBMeter{})
				if got != nil && !isSameBloom(readBloom(appendRDBBloom(nil, got, rdbOutput{}), 50, RDBMeter{}), got) {
					t.Errorf("byte %d is %#x: the filter is written differently", i, b)
				}
			}
		}
	}
}
