package value

import (
	"math"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/fpconv"
	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// A small sorted set is a listpack of (member, score) pairs in sorted order. In this file, a position is the byte
// offset of a pair.

// elementScore parses a score that appendScore wrote.
func elementScore(e Element) float64 {
	if e.IsInt {
		return float64(e.Num)
	}
	if f, ok := fpconv.ParseShort(e.Str); ok {
		return f
	}
	f, err := strconv.ParseFloat(string(e.Str), 64)
	if err != nil {
		panic("engine: a sorted set holds the score " + string(e.Str))
	}
	return f
}

// scoreAt returns the score in the element at pos, and the position of the next pair.
func scoreAt(p []byte, pos int) (score float64, next int) {
	if c := p[pos]; c&0xC0 == 0x80 {
		next = pos + int(c&0x3F) + 2
		if f, ok := fpconv.ParseShort(p[pos+1 : next-1]); ok {
			return f, next
		}
	}
	e, next := elementAt(p, pos)
	return elementScore(e), next
}

func isWholeScore(score float64) bool { return score == math.Trunc(score) && math.Abs(score) < 1e17 }

// appendScore appends the shortest text that is parsed as the same score.
func appendScore(dst []byte, score float64) []byte {
	switch abs := math.Abs(score); {
	case isWholeScore(score):
		return strconv.AppendInt(dst, int64(score), 10)
	case math.IsInf(score, 1):
		return append(dst, "inf"...)
	case math.IsInf(score, -1):
		return append(dst, "-inf"...)
	case abs >= 1e-4 && abs < 1e17:
		return fpconv.AppendPlain(dst, score)
	}
	return strconv.AppendFloat(dst, score, 'e', -1, 64)
}

// appendPair appends the elements of a member and its score.
func appendPair(dst, member []byte, score float64) []byte {
	dst = appendElement(dst, member)
	if isWholeScore(score) {
		return appendIntElement(dst, int64(score))
	}
	head := len(dst)
	dst = appendScore(append(dst, 0), score) // a string of fewer than 64 bytes
	size := len(dst) - head
	dst[head] = 0x80 | byte(size-1)
	return append(dst, byte(size))
}

// skipPairs returns the position n pairs after pos, or the end.
func skipPairs(p []byte, pos, n int) int {
	for n *= 2; n > 0 && pos < len(p); n-- {
		if c := p[pos]; c&0xC0 == 0x80 {
			pos += int(c) - 0x80 + 2
		} else {
			pos = elementSkip(p, pos)
		}
	}
	return pos
}

// searchPairs scans the (member, score) pairs from offset pos for the first pair for which the predicate is false. It
// returns this pair's offset and the number of pairs skipped. Skipping a pair is cheaper than parsing its score, so it
// tests every 16th pair, then every 4th, then each.
func searchPairs(p []byte, pos int, before func(pos int) bool) (at, passed int) {
	for _, stride := range [...]int{16, 4} {
		for {
			ahead := skipPairs(p, pos, stride)
			if ahead == len(p) || !before(ahead) {
				break
			}
			pos, passed = ahead, passed+stride
		}
	}
	for pos < len(p) && before(pos) {
		pos, passed = skipPairs(p, pos, 1), passed+1
	}
	return pos, passed
}

// placePair returns the offset at which a new member must be inserted to keep the listpack p sorted. hint is the
// offset to try first.
func placePair(p []byte, hint int, member []byte, score float64) int {
	before := func(pos int) bool {
		if there, _ := scoreAt(p, elementSkip(p, pos)); there != score {
			return !(there > score)
		}
		m, _ := elementAt(p, pos)
		if m.IsInt {
			var text [20]byte
			return string(m.Append(text[:0])) < string(member)
		}
		return string(m.Str) < string(member)
	}

	// hint is right if the new member sorts between the pair that precedes hint (two elements back) and the pair at
	// hint. Otherwise only one side of hint is searched.
	if hint > packHead && !before(elementBefore(p, elementBefore(p, hint))) {
		p, hint = p[:hint], packHead
	} else if hint == len(p) || !before(hint) {
		return hint
	}
	at, _ := searchPairs(p, hint, before)
	return at
}

// putPair stores a member with its score. old is the position of the member, or -1 if p lacks it.
func putPair(p []byte, old int, member []byte, score float64) []byte {
	hint := len(p)
	if old >= 0 {
		// A gap of size 0 cuts out the old pair. Its position is tried first for the new pair.
		p, hint = room.OpenGap(p, old, skipPairs(p, old, 1)-old, 0), old
	} else {
		packSetLen(p, packLen(p)+2)
	}

	at := placePair(p, hint, member, score)
	if at == len(p) {
		return appendPair(p, member, score)
	}
	var buf [128]byte
	pair := appendPair(buf[:0], member, score)
	p = room.OpenGap(p, at, 0, len(pair))
	copy(p[at:], pair)
	return p
}
