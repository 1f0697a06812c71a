package words

import (
	"errors"
	"strings"
	"testing"
)

func TestMarkHighlightsMatchingWords(t *testing.T) {
	highlight, summary := DefaultStyle, DefaultStyle
	highlight.Highlights = true
	summary.Summarizes, summary.Length, summary.Fragments = true, 6, 2
	both := summary
	both.Highlights = true
	far := " " + strings.Repeat("la ", 20)
	for _, c := range []struct {
		query, text string
		field       int
		style       Style
		want        string
	}{
		{"run", "Run, he runs; rung", 0, highlight, "<b>Run</b>, he <b>runs</b>; rung"},
		{"run", "Run, he runs", 2, highlight, "<b>Run</b>, he runs"},
		{`"run"`, "Run, he runs", 0, highlight, "<b>Run</b>, he runs"},
		{"%fax% | *og -dog cat", "fox cat", 0, highlight, "<b>fox</b> <b>cat</b>"},
		{"cat -dog @tag:{fox}", "fox dog cat", 0, highlight, "fox dog <b>cat</b>"},
		{"th*", "the thing", 0, highlight, "the <b>thing</b>"},
		{"cat", "", 0, highlight, ""},
		{"cat", "zero one two\n\n cat three four five six seven", 0, summary, "one two cat three four five... "},
		{"cat", "cat", 0, both, "<b>cat</b>... "},
		{"cat dog", "cat" + far + "dog" + far + "cat x dog", 0, both,
			"<b>cat</b> la la la la la la... la la la <b>cat</b> x <b>dog</b>... "},
		{"cat", "no  such word, really", 0, summary, "no such word,"},
		{"cat", "no  such word", 0, both, "no  such word"},
	} {
		m := NewMarker(parse(t, c.query), plain)
		got, err := m.Append([]byte("> "), []byte(c.text), c.field, 0, c.style, nil)
		if err != nil || string(got) != "> "+c.want {
			t.Errorf("%s in %q: got %q, %v, want %q", c.query, c.text, got, err, c.want)
		}
	}
}

func TestMarkIsBounded(t *testing.T) {
	m, text := NewMarker(parse(t, "x"), plain), []byte(strings.Repeat("x ", 1000))
	style := Style{Highlights: true, Open: strings.Repeat("<", 1<<20)}
	if _, err := m.Append(nil, text, 0, 0, style, nil); err != errTooMuchMarkup {
		t.Errorf("long tags: %v", err)
	}
	stop := errors.New("stop")
	if _, err := m.Append(nil, text, 0, 0, DefaultStyle, func(int) error { return stop }); err != stop {
		t.Errorf("no budget: %v", err)
	}
}

func FuzzMark(f *testing.F) {
	f.Add("one two cat, \\-three cat", uint8(3), uint8(2))
	f.Fuzz(func(t *testing.T, text string, length, fragments uint8) {
		m := NewMarker(parse(t, "cat | w'?'"), plain)
		s := Style{Highlights: true}
		if got, _ := m.Append(nil, []byte(text), 0, 0, s, nil); string(got) != text {
			t.Errorf("empty tags have changed the text to %q", got)
		}
		s = Style{Summarizes: true, Length: int(length), Fragments: int(fragments)}
		if got, _ := m.Append(nil, []byte(text), 0, 0, s, nil); len(got) > 2*len(text) {
			t.Errorf("the summary is %q", got)
		}
	})
}
