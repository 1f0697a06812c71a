// Package scriptsource examines the source code of scripts and function libraries before they are compiled. Its error
// texts are results of log entries, so a change needs a new feature level.
package scriptsource

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/replies"
	"github.com/laurocaetano/foxtail/engine/lua"
	"github.com/laurocaetano/foxtail/engine/replytext"
)

// Library holds the name and the engine from a function library's shebang line, and the source code after that
// line.
type Library struct{ Name, engine, Source string }

const errLibraryName replies.Error = "ERR Library names can only contain letters, numbers, or underscores(_) and " +
	"must be at least one character long"

// ReadLibrary parses the shebang line of a function library. From level 2 on, the library name may be quoted.
func ReadLibrary(code string, level int) (m Library, fault replies.Error) {
	if !strings.HasPrefix(code, "#!") {
		return m, "ERR Missing library metadata"
	}
	line, _, found := strings.Cut(code, "\n")
	words := strings.Fields(line)
	if !found || len(words) == 0 {
		return m, "ERR Invalid library metadata"
	}
	m.engine = words[0][2:]
	m.Source = code[len(line):]
	named := false
	for _, w := range words[1:] {
		if len(w) < 5 || !strings.EqualFold(w[:5], "name=") {
			return m, oneLine("ERR Invalid metadata value given: " + w)
		}
		if named {
			return m, "ERR Invalid metadata value, name argument was given multiple times"
		}
		named, m.Name = true, w[5:]
		if n := len(m.Name); level >= 2 && n > 2 && (m.Name[0] == '"' || m.Name[0] == '\'') &&
			m.Name[n-1] == m.Name[0] {
			m.Name = m.Name[1 : n-1]
		}
	}
	switch {
	case !named:
		return m, "ERR Library name was not given"
	case !lua.ValidName(m.Name):
		return m, errLibraryName
	case !strings.EqualFold(m.engine, "lua"):
		return m, oneLine("ERR Engine '" + m.engine + "' not found")
	}
	return m, ""
}

// ReadScript returns the flags in a script's shebang line, if there is one, and the source code after that line.
func ReadScript(body string) (flags []string, source string, fault replies.Error) {
	if !strings.HasPrefix(body, "#!") {
		return nil, body, ""
	}
	line, _, found := strings.Cut(body, "\n")
	if !found {
		return nil, body, "ERR Invalid script shebang"
	}
	words, source := strings.Fields(line), body[len(line):] // The lines of the source keep their numbers.
	if words[0] != "#!lua" {
		return flags, source, oneLine("ERR Unexpected engine in script shebang: " + words[0])
	}
	for _, w := range words[1:] {
		list, isFlags := strings.CutPrefix(w, "flags=")
		if !isFlags {
			return flags, source, oneLine("ERR Unknown lua shebang option: " + w)
		}
		for f := range strings.SplitSeq(list, ",") {
			if f == "" {
				continue
			}
			if !slices.Contains(lua.FunctionFlags, f) {
				return flags, source, oneLine("ERR Unexpected flag in script shebang: " + f)
			}
			flags = append(flags, f)
		}
	}
	return flags, source, ""
}

// ProgramBytes estimates the memory of a source and its program, which has a closure for almost every token.
func ProgramBytes(source string) int {
	const bytesPerToken = 90
	tokens, inWord := 0, false
	for _, b := range []byte(source) {
		isWord := b == '_' || '0' <= b && b <= '9' || 'a' <= b|0x20 && b|0x20 <= 'z'
		if b > ' ' && !(isWord && inWord) {
			tokens++
		}
		inWord = isWord
	}
	return len(source) + bytesPerToken*tokens
}

func oneLine(text string) replies.Error { return replies.Error(replytext.OneLine(text)) }
