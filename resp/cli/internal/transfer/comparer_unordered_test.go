package transfer

import (
	"encoding/binary"
	"hash/crc64"
	"math"
	"slices"
	"strings"
	"testing"
)

// The basic RDB types, in which servers dump their tables.
const (
	plainSet  = 2
	plainHash = 4
	plainZset = 5
)

// plainPayload returns a DUMP payload with the given encoded entries, in that order.
func plainPayload(kind byte, entries ...string) []byte {
	payload := append([]byte{kind, byte(len(entries))}, strings.Join(entries, "")...)
	payload = binary.LittleEndian.AppendUint16(payload, 9)
	// Redis uses the Jones polynomial, without the inversions of package crc64.
	checksum := ^crc64.Update(math.MaxUint64, crc64.MakeTable(0x95AC9329AC4BC9B5), payload)
	return binary.LittleEndian.AppendUint64(payload, checksum)
}

// texts returns the RDB encoding of short strings.
func texts(words ...string) (encoded string) {
	for _, word := range words {
		encoded += string(rune(len(word))) + word
	}
	return encoded
}

func scored(member string, score float64) string {
	return string(binary.LittleEndian.AppendUint64([]byte(texts(member)), math.Float64bits(score)))
}

// plainTables has two distinct entries for each type, and a third one that differs from the first as little as
// possible.
var plainTables = []struct {
	kind          byte
	a, b, similar string
}{
	{plainSet, texts("a"), texts("b"), texts("a\x00")},
	{plainHash, texts("a", "1"), texts("b", "2"), texts("a", "2")},
	{plainHash, texts("a", "1"), texts("b", "2"), texts("a1", "")},
	{plainZset, scored("a", 1), scored("b", 2), scored("a", math.Nextafter(1, 2))},
}

func TestCompareDoesNotRebuildTablesThatDifferOnlyInOrder(t *testing.T) {
	for _, table := range plainTables {
		source, cluster := plainPayload(table.kind, table.a, table.b), plainPayload(table.kind, table.b, table.a)
		var c Comparer
		if isSame := c.Same(source, cluster); !isSame || c.state != nil {
			t.Errorf("%q: the same: %v; rebuilt: %v", source, isSame, c.state != nil)
		}
		if c.Same(plainPayload(table.kind, table.similar, table.b), cluster) {
			t.Errorf("%q: the entry %q is no difference", source, table.similar)
		}

		source[len(source)-1]++
		if c.Same(source, cluster) {
			t.Errorf("%q: a payload with a wrong checksum is the same", source)
		}
	}
}

func TestCompareNeverAcceptsADuplicatedEntry(t *testing.T) {
	for _, table := range plainTables {
		a, b, similar := table.a, table.b, table.similar
		valid := [][]string{{a}, {b}, {similar}, {a, b}, {b, a}, {b, similar}}
		for _, duplicated := range [][]string{{a, a}, {a, a, b}, {a, b, a}, {a, a, a}, {a, a, b, b}, {a, b, a, a}} {
			for _, entries := range valid {
				var c Comparer
				if c.Same(plainPayload(table.kind, duplicated...), plainPayload(table.kind, entries...)) {
					t.Errorf("type %d: %q is the same as %q", table.kind, duplicated, entries)
				}
			}
		}
	}

	// Neither the first nor the last value of a repeated field counts as the field's value.
	repeated := plainPayload(plainHash, texts("a", "1"), texts("a", "2"))
	for _, value := range []string{"1", "2"} {
		if new(Comparer).Same(repeated, plainPayload(plainHash, texts("a", value))) {
			t.Errorf("a field with two values is the same as the field with %s", value)
		}
	}
}

// With XOR, pairs of equal entries would cancel. With a linear hash, so would changes that are swapped between entries.
func TestDigestsOfEqualCountsDoNotCancel(t *testing.T) {
	var seen []unorderedDigest
	for _, entries := range [][]string{{"a", "a"}, {"b", "b"}, {"a1", "b2"}, {"a2", "b1"}, {"", "a"}, {"\x00", "a"}} {
		var digest unorderedDigest
		for _, entry := range entries {
			digest.add([]byte(entry))
		}
		if slices.Contains(seen, digest) {
			t.Errorf("%q has the digest of other entries", entries)
		}
		seen = append(seen, digest)
	}
}
