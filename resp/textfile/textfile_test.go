package textfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

func saved(t *testing.T, data string) (path string) {
	path = filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestEachEncodingAndLineEndReadsLikeACleanFile(t *testing.T) {
	const clean = "pä ss\n\nb\n"
	for name, e := range map[string]encoding.Encoding{
		"UTF-8": unicode.UTF8, "UTF-8 with a mark": unicode.UTF8BOM,
		"UTF-16LE": unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16BE": unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			data, err := e.NewEncoder().String(strings.ReplaceAll(clean, "\n", end))
			if err != nil {
				t.Fatal(err)
			}
			if got, err := Read(saved(t, data+data)); got != clean+clean || err != nil {
				t.Errorf("two concatenated files in %s with %q: got %q, %v", name, end, got, err)
			}
			if got, err := ReadPassword(saved(t, data), ""); got != "pä ss" || err != nil {
				t.Errorf("a password in %s with %q: got %q, %v", name, end, got, err)
			}
		}
	}
}

func TestOtherBytesStayAsTheyAre(t *testing.T) {
	for _, text := range []string{"", "a", "p\xe4ss\n", "\ufeffp\xe4ss\n"} {
		if got, err := Read(saved(t, text)); got != strings.TrimPrefix(text, ByteOrderMark) || err != nil {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

func TestUnreadableEncodingIsNamed(t *testing.T) {
	for _, data := range []string{"\xff\xfe\x00\x00a\x00\x00\x00", "#\x00a\x00", "\x00#\x00a"} {
		path := saved(t, data)
		if got, err := Read(path); !errors.Is(err, errZeroByte) || !strings.Contains(err.Error(), path) {
			t.Errorf("%q: got %q, %v", data, got, err)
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
