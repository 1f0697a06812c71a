package textfile

import (
	"slices"
	"strings"
	"testing"
)

func TestLinesHandlesAllLineEndings(t *testing.T) {
	for name, text := range map[string]string{
		"Unix":             "a ä\n\nb\n",
		"no last line end": "a ä\n\nb",
		"Windows":          "\xef\xbb\xbfa ä\r\n\r\nb\r\n",
		"DOS":              "a ä\r\n\r\nb\r\n\x1a",
		"converted twice":  "a ä\r\r\n\r\r\nb\r\r\n",
		"old Mac":          "a ä\r\rb\r",
		"two files":        "\ufeffa ä\n\n\ufeffb\n",
		"UTF-16LE":         "\xff\xfea\x00 \x00\xe4\x00\r\x00\n\x00\r\x00\n\x00b\x00",
		"UTF-16BE":         "\xfe\xff\x00a\x00 \x00\xe4\x00\n\x00\n\x00b",
		"UTF-16, no mark":  "a\x00 \x00\xe4\x00\n\x00\n\x00b\x00",
	} {
		if got, err := Lines([]byte(text)); err != nil || !slices.Equal(got, []string{"a ä", "", "b"}) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for _, text := range []string{"\xff\xfe\x00\x00a\x00\x00\x00", "\xff\xfe#\x00port 1\n", "\xff\xfe#\x00port 12\n"} {
		if got, err := Lines([]byte(text)); err == nil || !strings.Contains(err.Error(), "UTF-8") {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

func TestUnusualCharactersAreDescribed(t *testing.T) {
	for s, want := range map[string]string{
		"a\tä 日本 \"x\"": "", "a\u00a0b": "U+00A0", "“a”": "quote", "a\u200b": "invisible",
		"\xe4": "UTF-8", "a\r": "line end",
	} {
		if got := Oddity(s); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", s, got, want)
		}
	}
}
