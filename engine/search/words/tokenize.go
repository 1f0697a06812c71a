package words

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
	"github.com/laurocaetano/foxtail/engine/search/query"
)

// tokenizer cuts texts into words. It keeps its buffers from one text to the next.
type tokenizer struct {
	breaks     breaks
	sawBreak   bool // with atNoOthers: atSpaces would have ended a word
	sawWide    bool // atHan may have ended a word
	text       []byte
	at         int
	start, end int    // where the text has the word
	word       []byte // in lower case, without escapes; valid until the next call of next
	plain      []byte
	work       *pace.Meter // receives work reports, only for long texts
}

// reset begins a text, which ends at its first zero byte, as in Redis.
func (t *tokenizer) reset(text []byte) {
	if i := bytes.IndexByte(text, 0); i >= 0 {
		text = text[:i]
	}
	t.text, t.at = text, 0
}

// skip finds the next run of bytes without a separator, and sets only start and end.
func (t *tokenizer) skip() bool {
	text := t.text
	at := t.at
	start := t.at
	isEscaped := false
	for ; at < len(text); at++ {
		c := text[at]
		length, isWord := 0, false
		t.tick(at)
		if mayBreak[c] {
			length, isWord = t.breakAt(at)
		} else if !isEscaped && query.IsSeparator(c) {
			length = 1
		}

		if length == 0 {
			isEscaped = !isEscaped && c == '\\'
			continue
		}
		if at > start {
			break
		}

		// No run has begun, so the character is either a word by itself or a leading separator.
		for range length - 1 {
			at++
			t.tick(at)
		}
		if isWord {
			at++
			break
		}
		start = at + 1
	}

	t.start, t.end, t.at = start, at, at
	return start < at
}

func (t *tokenizer) breakAt(at int) (length int, isWord bool) {
	t.sawWide = t.sawWide || t.text[at] > '\r'
	if t.breaks == atNoOthers && !t.sawBreak {
		length, _ = atSpaces.at(t.text[at:])
		t.sawBreak = length > 0
	}
	return t.breaks.at(t.text[at:])
}

// tick reports work once every pace.Piece bytes of a loop over text. at is the current byte offset.
func (t *tokenizer) tick(at int) {
	if at%pace.Piece == pace.Piece-1 {
		t.work.Spend(pace.Piece / 128)
	}
}

// next finds the next word. As in Redis, control characters that are no separators are dropped.
func (t *tokenizer) next() bool {
	for t.skip() {
		t.plain = slices.Grow(t.plain[:0], t.end-t.start)
		isEscaped := false
		for i, c := range t.text[t.start:t.end] {
			isEscaped = !isEscaped && c == '\\'
			if !isEscaped && c >= ' ' && c != 0x7f {
				t.plain = append(t.plain, c)
			}
			t.tick(i)
		}

		if len(t.plain) > 0 {
			t.word = AppendLower(t.word[:0], t.plain, t.work)
			return true
		}
	}
	return false
}

// AppendLower appends the lowercase form of text to dst. For a long text, it reports progress to work.
func AppendLower(dst, text []byte, work *pace.Meter) []byte {
	for dst = slices.Grow(dst, len(text)); len(text) > pace.Piece; work.Spend(pace.Piece / 32) {
		var piece []byte
		piece, text = pace.Cut(text)
		dst = query.AppendLower(dst, piece)
	}
	return query.AppendLower(dst, text)
}
