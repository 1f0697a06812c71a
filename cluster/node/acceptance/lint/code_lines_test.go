package lint

import (
	"go/scanner"
	"go/token"
	"os"
	"slices"
	"strings"
	"testing"
)

// codeLines returns the ascending numbers of the lines of a Go source that contain code. The size limits count only
// these lines, so that a limit is never a reason to shorten a comment or to remove a blank line.
func codeLines(source []byte) (numbers []int) {
	file := token.NewFileSet().AddFile("", -1, len(source))
	var s scanner.Scanner
	s.Init(file, source, nil, 0) // skips comments; the parser has already reported syntax errors
	for {
		pos, kind, text := s.Scan()
		if kind == token.EOF {
			return slices.Compact(numbers)
		}
		if kind == token.SEMICOLON && text == "\n" { // inserted by the scanner
			continue
		}
		first := file.PositionFor(pos, false).Line
		for i := range strings.Count(text, "\n") + 1 { // a raw string can span lines
			numbers = append(numbers, first+i)
		}
	}
}

func codeLinesOfFile(t *testing.T, path string) []int {
	t.Helper()
	source, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return codeLines(source)
}

func TestCommentsAndBlankLinesAreNotCode(t *testing.T) {
	source := strings.Join([]string{
		"// Package p has a comment.",
		"package p",
		"",
		"var a = 1 /* A comment",
		"continues. */",
		"var b = `first",
		"// part of the string",
		"` // a comment after code",
		"\t",
		"func f() {",
		"\t// a comment",
		"}",
	}, "\n")
	if got, want := codeLines([]byte(source)), []int{2, 4, 6, 7, 8, 10, 12}; !slices.Equal(got, want) {
		t.Errorf("got code in lines %v, want %v", got, want)
	}
}
