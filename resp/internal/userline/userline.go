// Package userline parses the definition of a user, for an ACL file and for the user lines of a configuration. Its
// errors show no password.
package userline

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/textfile"
)

// UnknownName is the result of an engine.ACLKnown for a rule that names no command or category.
const UnknownName = "Unknown command or category name in ACL"

// Parse returns the user of a line "user NAME RULE ...". It calls note for each rule that denies an unknown command or
// category.
func Parse(line string, known engine.ACLKnown, note func(rule string)) (*engine.ACLUser, error) {
	user, fault := engine.ParseACLUser(line, allowUnknownDenials(known, note))
	if fault != "" {
		return nil, errors.New(explain(fault, line))
	}
	return user, nil
}

// allowUnknownDenials extends known to the rules that deny an unknown command or category, and calls note for each. A
// file of Redis may deny the commands of any module. Nobody can run such a command here, so the denial holds. ACL
// SETUSER still refuses these rules, as Redis does, because an operator can correct a typing mistake there at once.
func allowUnknownDenials(known engine.ACLKnown, note func(rule string)) engine.ACLKnown {
	if known == nil {
		return nil
	}
	return func(rule string) string {
		fault := known(rule)
		// The rule with + is valid for a first argument, such as select|1, which no rule can deny.
		if fault == UnknownName && rule[0] == '-' && known("+"+rule[1:]) == fault {
			note(rule)
			return ""
		}
		return fault
	}
}

// explain turns the parse error of an ACL line into a message. The message quotes the faulty rule only if the rule
// cannot contain part of a password.
func explain(fault engine.Error, line string) string {
	reason := strings.TrimPrefix(string(fault), "ERR ")
	// The error about an unclosed selector quotes the rest of the line.
	if before, rest, found := strings.Cut(reason, " starting at '"); found && strings.ContainsAny(rest, "<>#!") {
		reason = before
	}

	// An error about one rule has the form "... 'RULE': REASON".
	if before, after, found := strings.Cut(reason, "': "); found {
		reason = after
		_, rule, _ := strings.Cut(before, "'")
		if commandRule.MatchString(rule) {
			reason += " ('" + rule + "')"
		} else if i := slices.Index(strings.Fields(line), rule); i >= 0 {
			reason += fmt.Sprintf(" (word %d)", i+1)
		}
	}
	if doubt := LikelyTypo(line); doubt != "" {
		return reason + "; the line has " + doubt
	}
	if slices.Contains(strings.Fields(line), "#") {
		return reason + "; a comment needs a line of its own"
	}
	return reason
}

var (
	commandRule = regexp.MustCompile(`^[+-]@?[a-zA-Z_.|-]+$`)
	quotedWord  = regexp.MustCompile(`(^| )[>~&]?("[^"]*"|'[^']*')( |$)`)
)

// LikelyTypo describes characters in an ACL line, such as tabs or quotes, that were probably not meant to be part of a
// name, password or pattern. It returns "" if there are none.
func LikelyTypo(line string) string {
	switch {
	case strings.Contains(line, "\t"):
		return "a tab, where only spaces separate words"
	case quotedWord.MatchString(line):
		return "quotes, which are a part of the word in an ACL file"
	}
	return textfile.Oddity(line)
}
