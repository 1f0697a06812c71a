package acl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFileParserHandlesEncodingsAndLineEndings(t *testing.T) {
	read := func(text string) (users, said string) {
		path := filepath.Join(t.TempDir(), "users.acl")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		knowsNone := func(string) string { return "Unknown" }
		lines, err := ReadFileWarning(path, knowsNone, func(text string, _ ...any) { said += text })
		if err != nil {
			said = err.Error()
		}
		return strings.Join(lines, "\n"), said
	}
	const plain = "# mine\nuser a on >sesame\nuser b off\n"
	want, _ := read(plain)
	for _, text := range []string{
		"\ufeff" + strings.ReplaceAll(plain, "\n", " \r\n"),
		strings.ReplaceAll(plain, "\n", "\r"),
		"\xff\xfe" + strings.Join(strings.Split(plain, ""), "\x00") + "\x00",
	} {
		if got, said := read(text); got != want || said != "" || !strings.Contains(got, "user b") {
			t.Errorf("%q: %q, %s", text, got, said)
		}
	}
	for text, want := range map[string]string{
		"user a on >sesame\t~*":     "a tab",
		"user\ta\ton\t>sesame":      "a tab",
		`user a on >"sesame"`:       "quotes",
		"user a on >sesame\u00a0~*": "U+00A0",
		"user a on sesame":          "Syntax error (word 4)",
		"user a on >open sesame":    "Syntax error (word 5)",
		"user a on +@nosuch":        "'+@nosuch'",
		"user a on # mine":          "a line of its own",
	} {
		if _, said := read(text); !strings.Contains(said, want) || strings.Contains(said, "sesame") {
			t.Errorf("%q: got %q, want %q", text, said, want)
		}
	}
}
