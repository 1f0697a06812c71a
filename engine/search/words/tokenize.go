package words

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
	"github.com/laurocaetano/foxtail/engine/search/query"
)

// tokenizer cuts texts into words. It keeps its buffers from one text to the next.
type tokenizer struct {
	text       []byte
	at         int
	start, end int    // where the text has the word
	word       []byte // in lower case, without escapes; valid until the next call of next
	plain      []byte
	work       *pace.Meter // is told only of long texts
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
	text, at := t.text, t.at
	for ; at < len(text) && query.IsSeparator(text[at]); at++ {
		t.tick(at)
	}
	t.start = at
	for isEscaped := false; at < len(text) && (isEscaped || !query.IsSeparator(text[at])); at++ {
		isEscaped = !isEscaped && text[at] == '\\'
		t.tick(at)
	}
	t.end, t.at = at, at
	return t.start < t.end
}

// tick counts the work for a piece of the text when a position is at its end.
func (t *tokenizer) tick(at int) {
	if at%pace.Piece == pace.Piece-1 {
		t.work.Spend(pace.Piece / 128)
	}
}

// next finds the next word. As in Redis, control characters but the tab separate nothing: they are dropped.
func (t *tokenizer) next() bool {
	for t.skip() {
		t.plain = slices.Grow(t.plain[:0], t.end-t.start)
		isEscaped := false
		for i, c := range t.text[t.start:t.end] {
			if isEscaped = !isEscaped && c == '\\'; !isEscaped && c >= ' ' && c != 0x7f {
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

// AppendLower is query.AppendLower that counts the work for a long text.
func AppendLower(dst, text []byte, work *pace.Meter) []byte {
	for dst = slices.Grow(dst, len(text)); len(text) > pace.Piece; work.Spend(pace.Piece / 32) {
		var piece []byte
		piece, text = pace.Cut(text)
		dst = query.AppendLower(dst, piece)
	}
	return query.AppendLower(dst, text)
}
