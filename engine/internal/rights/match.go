package rights

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/glob"
)

// AllowsEverything reports whether the selector denies nothing.
func AllowsEverything(s *Selector) bool {
	return s.AllCommands && len(s.rules) == 0 && s.AllKeys && s.AllChannels && !s.OnlyDBs
}

// AllowsCommand follows the last rule about the command. A rule such as "+select|0" allows calls
// with this first argument.
func AllowsCommand(s *Selector, command string, categories uint64, args [][]byte) bool {
	name, sub, _ := strings.Cut(command, "|")
	for i := len(s.rules) - 1; i >= 0; i-- {
		r := &s.rules[i]
		allow := r.text[0] == '+'
		switch {
		case r.category&categories != 0:
			return allow
		case r.name != name:
		case r.sub == "" || r.sub == sub:
			return allow
		case allow && sub == "" && len(args) > 1 && isWord(args[1], r.sub):
			return true
		}
	}
	return s.AllCommands
}

// isWord reports whether arg is a word in any case of its ASCII letters. REQUIRES: word is in lower case.
func isWord(arg []byte, word string) bool {
	return slices.EqualFunc(arg, []byte(word), func(a, w byte) bool {
		if 'A' <= a && a <= 'Z' {
			a += 'a' - 'A'
		}
		return a == w
	})
}

// AllowsChannel allows a pattern only if it is a rule word by word.
func AllowsChannel(s *Selector, channel []byte, isPattern bool) bool {
	return s.AllChannels || slices.ContainsFunc(s.Channels, func(p string) bool {
		return isPattern && p == string(channel) || !isPattern && glob.Match([]byte(p), channel)
	})
}

// AllowsKey reports whether one of the selector's patterns allows a key. The caller must test AllKeys first.
func AllowsKey(s *Selector, key []byte, read, write bool) bool {
	return slices.ContainsFunc(s.Keys, func(k Key) bool {
		return (k.Read || !read) && (k.Write || !write) && glob.Match([]byte(k.Pattern), key)
	})
}

// AllowsPrefix reports whether the selector allows all keys that begin with a prefix. That is so if a pattern ends with
// a star, and the rest of it matches a beginning of the prefix.
func AllowsPrefix(s *Selector, prefix string, write bool) bool {
	return s.AllKeys || slices.ContainsFunc(s.Keys, func(k Key) bool {
		return k.Read && (k.Write || !write) && glob.EndsWithStar(k.Pattern) &&
			glob.Match([]byte(k.Pattern), []byte(prefix))
	})
}

// ReadsAll reports whether the selector allows to read all keys that match a pattern: it has the same one, or one that
// ends with its only star and begins as the pattern does.
func ReadsAll(s *Selector, pattern []byte) bool {
	return slices.ContainsFunc(s.Keys, func(k Key) bool {
		prefix, isPrefix := strings.CutSuffix(k.Pattern, "*")
		isPrefix = isPrefix && !strings.ContainsAny(prefix, `*?[\`) && strings.HasPrefix(string(pattern), prefix)
		return k.Read && (isPrefix || k.Pattern == string(pattern))
	})
}
