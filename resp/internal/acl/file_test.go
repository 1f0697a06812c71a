package acl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestFileParserHandlesEncodingsAndLineEndings(t *testing.T) {
	read := func(text string) (users, said string) {
		path := filepath.Join(t.TempDir(), "users.acl")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		knowsNone := func(string) string { return "Unknown" }
		lines, err := ReadFile(path, knowsNone, func(text string, _ ...any) { said += text })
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

func TestFileMayDenyUnknownCommands(t *testing.T) {
	known := KnownRules(func(name string) *engine.Command { return engine.Lookup([]byte(name)) })
	for rule, isAccepted := range map[string]bool{
		"-graph.query": true, "-nosuch|sub": true, "-xinfo|nosuch": true, "-@graph": true, "(~a +get -rg.run2)": true,
		"+graph.query": false, "+@graph": false, "-get|a": false,
	} {
		path := filepath.Join(t.TempDir(), "users.acl")
		if err := os.WriteFile(path, []byte("user a on +@all "+rule+" -set\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		warnings := 0
		lines, err := ReadFile(path, known, func(string, ...any) { warnings++ })
		if (err == nil) != isAccepted || (warnings == 1) != isAccepted {
			t.Errorf("%s: %v, and %d warnings", rule, err, warnings)
		}
		if err != nil {
			continue
		}
		if user, fault := engine.ParseACLUser(lines[0], nil); fault != "" || user.Describe() != lines[0] ||
			!strings.Contains(lines[0], "+@all") || !strings.Contains(lines[0], "-set") {
			t.Errorf("%s: got %q, %s", rule, lines, fault)
		}
	}
}
