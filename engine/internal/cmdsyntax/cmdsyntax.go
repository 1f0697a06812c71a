// Package cmdsyntax derives the arguments that COMMAND DOCS describes from the syntax line of a command.
package cmdsyntax

import (
	"slices"
	"strings"
)

// Arg is one argument of a command, as COMMAND DOCS describes it.
type Arg struct {
	Name string
	Type string // string integer double key pattern unix-time pure-token oneof block
	// Token is the keyword before the value. An argument of the type pure-token has only this keyword.
	Token    string
	Since    string
	Optional bool
	Multiple bool
	// MultipleToken is true if Token is repeated before each value.
	MultipleToken   bool
	DeprecatedSince string
	Args            []Arg // Args holds the nested arguments of the types oneof and block.
}

// syntaxReader parses the syntax line of a command into Args. The notation is described in cmddocs/commands.txt.
type syntaxReader struct {
	words []string
	at    int
	terms map[string]string
}

var syntaxBrackets = strings.NewReplacer("[", " [ ", "]", " ] ", "<", " < ", ">", " > ", "{", " { ", "}", " } ", "(",
	" (")

// Parse derives the arguments of a command from its syntax line. terms gives the types and names of known words.
func Parse(line string, terms map[string]string) []Arg {
	r := syntaxReader{words: strings.Fields(syntaxBrackets.Replace(line + "]")), terms: terms}
	return r.sequence()
}

// sequence reads arguments up to a closing bracket or the next alternative.
func (r *syntaxReader) sequence() []Arg {
	var args []Arg
	var starts []int // where each argument begins
	for !strings.Contains("]>}|", r.words[r.at]) {
		start := r.at
		n := r.repeated()
		if n == 0 {
			args = append(args, r.argument())
			starts = append(starts, start)
			continue
		}

		// The previous n words repeat. If they form several arguments, as in "field value [field value ...]", the
		// arguments are first joined into one block.
		first, _ := slices.BinarySearch(starts, start-n)
		if len(args)-first > 1 {
			args = append(args[:first], r.group("block", start-n, slices.Clone(args[first:])))
			starts = starts[:first+1]
		}
		last := &args[len(args)-1]
		last.Multiple = true
		last.MultipleToken = last.Token != "" && last.Token == r.words[start-n]
	}
	return args
}

// repeated consumes a repetition marker, which is either `[x ...]` after x, or a bare `...`. It returns the number of
// preceding words that repeat, or 0 if no marker follows.
func (r *syntaxReader) repeated() int {
	if r.words[r.at] == "..." {
		r.at++
		return 1
	}

	n := slices.Index(r.words[r.at:], "...") - 1
	if r.words[r.at] != "[" || n < 1 || n > r.at {
		return 0
	}
	preceding := r.words[r.at-n : r.at]
	bracketed := r.words[r.at+1 : r.at+1+n]
	if !slices.Equal(preceding, bracketed) {
		return 0
	}

	r.at += n + 3 // with the brackets and the dots
	return n
}

// argument parses one argument: [optional], <one | of>, {a block}, a lower-case value, or a keyword.
func (r *syntaxReader) argument() Arg {
	start, word := r.at, r.words[r.at]
	r.at++
	switch {
	case word == "[" || word == "<":
		a := r.choice(start)
		a.Optional = word == "["
		return a
	case word == "{":
		args := r.sequence()
		r.at++
		return r.group("block", start, args)
	case isLower(word):
		return Arg{Name: word, Type: r.name("string", word)}
	case word == `""`:
		return Arg{Name: r.name("", word), Type: "pure-token"}
	}

	// The word is a keyword, which either stands alone or introduces the next argument.
	next := r.words[r.at]
	if next != "<" && next != "{" && !isLower(next) {
		return Arg{Name: r.name(strings.ToLower(word), word), Type: "pure-token", Token: word}
	}

	a := r.argument()
	a.Token = word
	if name := r.terms[next+word]; name != "" {
		a.Name = name
	}
	return a
}

func isLower(word string) bool { return 'a' <= word[0] && word[0] <= 'z' }

// choice parses alternatives separated by "|", up to and including the closing bracket. It returns a "oneof" argument,
// or the only alternative.
func (r *syntaxReader) choice(start int) Arg {
	var all []Arg
	for more := true; more; r.at++ {
		from := r.at
		args := r.sequence()
		if len(args) > 1 {
			args = []Arg{r.group("block", from, args)}
		}
		all = append(all, args...)
		more = r.words[r.at] == "|"
	}
	if len(all) == 1 {
		return all[0]
	}
	return r.group("oneof", start, all)
}

// group wraps args, which begin at the word index start, in one argument of the given kind ("block" or "oneof"). By
// default, the group's name is the names of args joined by "_".
func (r *syntaxReader) group(kind string, start int, args []Arg) Arg {
	names := make([]string, len(args))
	for i := range args {
		names[i] = args[i].Name
	}
	for strings.Contains("[<{", r.words[start]) {
		start++
	}
	bracket := "{"
	if kind == "oneof" {
		bracket = "<"
	}
	return Arg{Name: r.name(strings.Join(names, "_"), bracket+r.words[start]), Type: kind, Args: args}
}

// name returns the name or type of the argument just parsed. It consumes an annotation in parentheses if one follows,
// and otherwise returns r.terms[term] or, failing that, the default in usual.
func (r *syntaxReader) name(usual, term string) string {
	if next := r.words[r.at]; next[0] == '(' {
		r.at++
		return strings.Trim(next, "()")
	}
	if name := r.terms[term]; name != "" {
		return name
	}
	return usual
}

// PlainSyntax returns a syntax line for display, without the braces and parenthesized annotations that only Parse
// needs.
func PlainSyntax(line string) string {
	inNote := false
	return strings.Map(func(c rune) rune {
		switch {
		case c == '(' || c == ')':
			inNote = c == '('
		case !inNote && c != '{' && c != '}':
			return c
		}
		return -1
	}, line)
}
