package words

import (
	"bytes"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// tokenizer cuts texts into words. It keeps its buffers from one text to the next.
type tokenizer struct {
	text       []byte
	at         int
	start, end int    // where the text has the word
	word       []byte // in lower case, without escapes; valid until the next call of next
	plain      []byte
}

// reset begins a text, which ends at its first zero byte, as in Redis.
func (t *tokenizer) reset(text []byte) {
	if i := bytes.IndexByte(text, 0); i >= 0 {
		text = text[:i]
	}
	t.text, t.at = text, 0
}

// next finds the next word. As in Redis, control characters but the tab separate nothing: they are dropped.
func (t *tokenizer) next() bool {
	for t.at < len(t.text) {
		t.start, t.plain = t.at, t.plain[:0]
		for isEscaped := false; t.at < len(t.text); t.at++ {
			c := t.text[t.at]
			if !isEscaped && query.IsSeparator(c) {
				break
			}
			if isEscaped = !isEscaped && c == '\\'; !isEscaped && c >= ' ' && c != 0x7f {
				t.plain = append(t.plain, c)
			}
		}
		t.end = t.at
		t.at++
		if len(t.plain) > 0 {
			t.word = query.AppendLower(t.word[:0], t.plain)
			return true
		}
	}
	return false
}
