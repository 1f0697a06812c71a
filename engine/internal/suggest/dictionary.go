package suggest

import (
	"bytes"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/laurocaetano/foxtail/engine/internal/ordered"
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/search/query"
)

const (
	// Type is the value.Type of a dictionary. The number is part of the snapshot format.
	Type = 10
	// TypeName is Redis' name of the type, in the reply of TYPE and in RDB files.
	TypeName = "trietype0"
)

// Redis ignores a suggestion above these limits.
const (
	textBytesMax = 512
	textRunesMax = 255
)

// Suggestion is one entry of a dictionary.
type Suggestion struct {
	Text    string
	Score   float32
	Payload string // empty if the suggestion has none
}

// Dictionary is the object of a key with suggestions. The zero value is empty.
type Dictionary struct {
	// A key is the folded text, a separator, and the text itself if folding changes the text. A value is the bits of
	// the score, or a *withPayload.
	entries ordered.Map
	bytes   int // the memory of the entries
}

const separator = "\x00"

type withPayload struct {
	score   float32
	payload string
}

// fold returns the form in which texts are compared. The result is valid UTF-8, so that no character is a prefix of
// another character.
func fold(text string) string { return strings.ToValidUTF8(query.Lower(text), "\ufffd") }

// textOf returns an argument up to its first zero byte, at which Redis stops reading too.
func textOf(arg []byte) string {
	arg, _, _ = bytes.Cut(arg, []byte(separator))
	return string(arg)
}

// keyOf returns the key of a suggestion, and whether a dictionary can hold the suggestion.
func keyOf(arg []byte) (key string, ok bool) {
	if len(arg) > textBytesMax {
		return "", false
	}
	text := textOf(arg)
	ok = text != "" && utf8.RuneCountInString(text) <= textRunesMax
	if folded := fold(text); folded != text {
		return folded + separator + text, ok
	}
	return text + separator, ok
}

func suggestionOf(key string, value any) (s Suggestion) {
	folded, text, _ := strings.Cut(key, separator)
	s.Text = text
	if text == "" {
		s.Text = folded
	}
	switch v := value.(type) {
	case uint32:
		s.Score = math.Float32frombits(v)
	case *withPayload:
		s.Score, s.Payload = v.score, v.payload
	}
	return s
}

// entryBytes estimates the heap memory of an entry, including the average rounding of its allocations.
func entryBytes(key string, value any) int {
	const nodeBytes, payloadBytes = 76, 24
	switch v := value.(type) {
	case nil:
		return 0
	case *withPayload:
		return nodeBytes + len(key) + payloadBytes + len(v.payload) + len(v.payload)/16
	}
	return nodeBytes + len(key)
}

// Clone implements keyspace.Object.
func (d *Dictionary) Clone() keyspace.Object { return new(*d) }

// Bytes implements keyspace.Object.
func (d *Dictionary) Bytes() int {
	const emptyBytes = 24
	return emptyBytes + d.bytes
}

// Len returns the number of suggestions.
func (d *Dictionary) Len() int { return d.entries.Len() }

// Add sets or increments the score of a suggestion. An empty payload keeps the present one. As in Redis, Add ignores
// a text that is empty or too long.
func (d *Dictionary) Add(text []byte, score float32, increments bool, payload string) {
	key, ok := keyOf(text)
	if !ok {
		return
	}
	old := d.entries.Get(key)
	before := suggestionOf(key, old)
	if increments {
		score += before.Score
	}
	if score != score { // Opposite infinities add up to NaN, which has no order and differs between processors.
		score = 0
	}
	if payload == "" {
		payload = before.Payload
	}
	if payload == "" {
		d.replace(key, old, math.Float32bits(score))
	} else {
		d.replace(key, old, &withPayload{score, payload})
	}
}

// Has reports whether the dictionary has a suggestion with exactly this text.
func (d *Dictionary) Has(text []byte) bool {
	key, ok := keyOf(text)
	return ok && d.entries.Get(key) != nil
}

// Delete removes a suggestion, if the dictionary has it.
func (d *Dictionary) Delete(text []byte) {
	if key, ok := keyOf(text); ok {
		d.replace(key, d.entries.Get(key), nil)
	}
}

func (d *Dictionary) replace(key string, old, value any) {
	d.entries = d.entries.With(key, value)
	d.bytes += entryBytes(key, value) - entryBytes(key, old)
}

// All yields the suggestions in the order of their lowercase texts.
func (d *Dictionary) All(yield func(Suggestion) bool) {
	d.entries.All(func(key string, value any) bool { return yield(suggestionOf(key, value)) })
}
