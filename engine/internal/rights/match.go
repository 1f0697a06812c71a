package rights

import (
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/glob"
)

// AllowsEverything reports whether the selector denies nothing.
func AllowsEverything(s *Selector) bool {
	return s.AllCommands && len(s.rules) == 0 && s.AllKeys && s.AllChannels && !s.OnlyDBs
}

// AllowsCommand reports whether the selector permits a command with the given ACL categories. The last matching rule
// wins. A rule such as "+select|0" permits only calls with that first argument.
func AllowsCommand(s *Selector, command string, categories uint64, args [][]byte) bool {
	for i := len(s.rules) - 1; i >= 0; i-- {
		r := &s.rules[i]
		allow := r.text[0] == '+'
		if r.category&categories != 0 {
			return allow
		}
		// Most rules concern other commands, and this test is cheaper than splitting the name.
		if r.category != 0 || !strings.HasPrefix(command, r.name) {
			continue
		}

		switch name, sub, _ := strings.Cut(command, "|"); {
		case r.name != name:
		case r.sub == "" || r.sub == sub:
			return allow
		case allow && sub == "" && len(args) > 1 && isWord(args[1], r.sub):
			return true
		}
	}
	return s.AllCommands
}

// isWord reports whether arg equals word, ignoring ASCII case. REQUIRES: word is in lower case.
func isWord(arg []byte, word string) bool {
	return slices.EqualFunc(arg, []byte(word), func(a, w byte) bool {
		if 'A' <= a && a <= 'Z' {
			a += 'a' - 'A'
		}
		return a == w
	})
}

// AllowsChannel reports whether the selector permits a pub/sub channel. If isPattern is true, channel is a
// subscription pattern, which must literally equal one of the selector's patterns unless all channels are allowed.
func AllowsChannel(s *Selector, channel []byte, isPattern bool) bool {
	return s.AllChannels || slices.ContainsFunc(s.Channels, func(p string) bool {
		if isPattern {
			return p == string(channel)
		}
		return glob.Match([]byte(p), channel)
	})
}

// AllowsKey reports whether one of the selector's patterns allows a key. The caller must test AllKeys first.
func AllowsKey(s *Selector, key []byte, read, write bool) bool {
	return slices.ContainsFunc(s.Keys, func(k Key) bool {
		coversRead := k.Read || !read
		coversWrite := k.Write || !write
		return coversRead && coversWrite && glob.Match([]byte(k.Pattern), key)
	})
}

// AllowsPrefix reports whether the selector permits reading, and if write is true also writing, all keys that begin
// with prefix. That holds if one of its key patterns ends with a wildcard "*" and matches prefix.
func AllowsPrefix(s *Selector, prefix string, write bool, level int) bool {
	return s.AllKeys || slices.ContainsFunc(s.Keys, func(k Key) bool {
		coversAccess := k.Read && (k.Write || !write)
		return coversAccess && endsWithStar(k.Pattern, level) && glob.Match([]byte(k.Pattern), []byte(prefix))
	})
}

// endsWithStar reports whether a key pattern ends with a wildcard "*", as the given feature level reads the pattern.
func endsWithStar(pattern string, level int) bool {
	if level < feature.NegatedClassPrefixes {
		return glob.EndsWithStarLegacy(pattern)
	}
	return glob.EndsWithStar([]byte(pattern))
}

// ReadsAll reports whether the selector's key patterns permit reading every key that matches pattern. That holds if
// the selector has the identical pattern, or a pattern "prefix*" whose literal prefix also begins pattern.
func ReadsAll(s *Selector, pattern []byte) bool {
	return slices.ContainsFunc(s.Keys, func(k Key) bool {
		prefix, isPrefix := strings.CutSuffix(k.Pattern, "*")
		isPrefix = isPrefix && !strings.ContainsAny(prefix, `*?[\`) && strings.HasPrefix(string(pattern), prefix)
		return k.Read && (isPrefix || k.Pattern == string(pattern))
	})
}
