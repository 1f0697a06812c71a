package cmddocs

import (
	_ "embed"
	"fmt"
	"strings"
	"sync"

	"github.com/laurocaetano/foxtail/engine/internal/replies"
)

//go:embed help_level4.txt
var helpLevel4Text string

var helpLevel4 = sync.OnceValue(func() *docSet { return readDocs(helpLevel4Text) })

// ReplyHelp replies to the HELP subcommand of the named command with the syntax and summary of each usable subcommand.
func ReplyHelp(r replies.Reply, name []byte) { docs().replyHelp(r, name) }

// ReplyHelpOfLevel4 replies to the HELP subcommand of the named command with the texts as they were at feature level
// 4.
func ReplyHelpOfLevel4(r replies.Reply, name []byte) { helpLevel4().replyHelp(r, name) }

func (s *docSet) replyHelp(r replies.Reply, name []byte) {
	lines := []string{strings.ToUpper(string(name)) + " has these subcommands:"}
	wanted := strings.ToLower(string(name))
	for _, d := range s.list {
		if parent, _, isSub := strings.Cut(d.Name, "|"); isSub && d.IsForUsers() && parent == wanted {
			_, syntax, _ := strings.Cut(d.Syntax, " ")
			lines = append(lines, wrap(syntax, "", "        ")...)
			lines = append(lines, wrap(d.Summary, "    ", "    ")...)
		}
	}
	r.Array(len(lines))
	for _, l := range lines {
		r.Status(l)
	}
}

// Help returns the documentation of a command, formatted for a terminal, or "" for an unknown command. words is the
// command's name, such as ["CONFIG", "GET"]. The single word "commands" lists all commands.
func Help(words []string) string {
	name := strings.ToLower(strings.Join(words, "|"))
	if name == "commands" {
		return listCommands()
	}

	d := Find(name)
	if d == nil {
		return ""
	}

	var lines []string
	fact := func(name, text string) {
		if text != "" {
			lines = append(lines, wrap(text, fmt.Sprintf("    %-7s ", name), "            ")...)
		}
	}

	lines = append(lines, wrap(d.Syntax, "", "        ")...)
	lines = append(lines, wrap(d.Summary, "    ", "    ")...)
	if d.Internal {
		lines = append(lines, "    This command is internal. Applications must not use it.")
	}
	lines = append(append(lines, noteLines(d.Notes)...), "")

	fact("Cost", d.Complexity)
	fact("Since", d.Since)
	for _, change := range d.History {
		fact(change[0], change[1])
	}
	if d.ReplacedBy != "" {
		fact(d.DeprecatedSince, "Deprecated: use "+d.ReplacedBy)
	}

	for _, sub := range All() {
		if strings.HasPrefix(sub.Name, name+"|") && sub.IsForUsers() {
			lines = append(lines, wrap(sub.Syntax, "    ", "            ")...)
		}
	}

	return strings.ReplaceAll(strings.Join(lines, "\n"), "`", "") + "\n"
}

// noteLines formats notes for a terminal, each group under its heading.
func noteLines(notes []Note) (lines []string) {
	for i, n := range notes {
		if i == 0 || n.Heading != notes[i-1].Heading {
			lines = append(lines, "", n.Heading+":")
		}
		lines = append(lines, wrap(n.Term, "    ", "    ")...)
		lines = append(lines, wrap(n.Text, "        ", "        ")...)
	}
	return lines
}

// listCommands lists the usable commands of each group, then the unsupported commands. Subcommands are omitted.
func listCommands() string {
	const unsupported = "not supported"
	var groups []string
	names := map[string]string{}
	for _, d := range All() {
		switch {
		case strings.Contains(d.Name, "|") || d.Internal:
		case d.IsUnsupported():
			names[unsupported] += " " + strings.ToUpper(d.Name)
		default:
			if names[d.Group] == "" {
				groups = append(groups, d.Group)
			}
			names[d.Group] += " " + strings.ToUpper(d.Name)
		}
	}
	var b strings.Builder
	for _, g := range append(groups, unsupported) {
		b.WriteString(g + "\n" + strings.Join(wrap(names[g], "    ", "    "), "\n") + "\n")
	}
	b.WriteString("\nfoxtail help COMMAND describes a command. In its output, versions below 1 are\n" +
		"Foxtail versions, and all others are Redis or Valkey versions.\n")
	return b.String()
}

// wrap word-wraps text to lines of at most 80 characters. The parameter first is the prefix of the first line, and
// next is the prefix of all other lines.
func wrap(text, first, next string) (lines []string) {
	const width = 80
	line := first
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
		case len(line)+len(word) >= width:
			lines = append(lines, line)
			line = next
		default:
			line += " "
		}
		line += word
	}
	return append(lines, line)
}
