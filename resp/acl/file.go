package acl

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/textfile"
)

// ReadFile parses an ACL file and returns one line of rules per user, in the format of ACL LIST.
func ReadFile(path string, known engine.ACLKnown) (lines []string, err error) {
	return ReadFileWarning(path, known, func(string, ...any) {})
}

// ReadFileWarning parses an ACL file and returns one line of rules per user. It calls warn, with the arguments of
// slog.Warn, for each line that is valid but probably mistyped, such as a line with quotes.
func ReadFileWarning(path string, known engine.ACLKnown, warn func(string, ...any)) (lines []string, err error) {
	const unchanged = "WARNING: ACL errors detected, no change to the previously active ACL rules was performed"
	text, err := os.ReadFile(path)
	if err != nil {
		var at *fs.PathError
		if errors.As(err, &at) {
			err = at.Err
		}
		return nil, fmt.Errorf("Error loading ACLs, opening file '%s': %w", path, err)
	}
	all, err := textfile.Lines(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w. %s", path, err, unchanged)
	}

	seen := map[string]bool{}
	for i, line := range all {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}

		where := fmt.Sprintf("%s:%d", path, i+1)
		u, fault := engine.ParseACLUser(line, allowUnknownDenials(known, func(rule string) {
			warn("a rule of aclfile denies a command or category that Foxtail lacks, and has no effect",
				"rule", rule, "where", where)
		}))
		if fault != "" {
			return nil, fmt.Errorf("%s:%d: %s. %s", path, i+1, explain(fault, line), unchanged)
		}
		if doubt := likelyTypo(line); doubt != "" {
			warn("a line of aclfile has "+doubt+", which is used literally", "where", where)
		}

		if seen[u.Name] {
			return nil, fmt.Errorf("WARNING: Duplicate user '%s' found on line %d. %s", u.Name, i+1, unchanged)
		}
		seen[u.Name] = true
		lines = append(lines, u.Describe())
	}
	return lines, nil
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
		if fault == unknownName && rule[0] == '-' && known("+"+rule[1:]) == fault {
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
	if doubt := likelyTypo(line); doubt != "" {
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

// likelyTypo describes characters in an ACL line, such as tabs or quotes, that were probably not meant to be part of a
// name, password or pattern. It returns "" if there are none.
func likelyTypo(line string) string {
	switch {
	case strings.Contains(line, "\t"):
		return "a tab, where only spaces separate words"
	case quotedWord.MatchString(line):
		return "quotes, which are a part of the word in an ACL file"
	}
	return textfile.Oddity(line)
}

// WriteFile replaces the ACL file at path with the given lines, one per user.
func WriteFile(path string, lines []string) error {
	temp := path + ".new"
	if err := os.WriteFile(temp, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		return err
	}
	return os.Rename(temp, path)
}
