package engine

import (
	"fmt"
	"strings"
)

// cmdHelp is the subcommand HELP of any command.
func cmdHelp(c *Call) { ReplyHelp(c, c.Args[0]) }

// ReplyHelp lists the subcommands of a command.
func ReplyHelp(r Reply, name []byte) {
	lines := []string{strings.ToUpper(string(name)) + " has these subcommands:"}
	for _, d := range Docs() {
		if parent, _, isSub := strings.Cut(d.Name, "|"); isSub && !d.Internal && EqualFold(name, parent) {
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

// Help returns what commands.txt says about a command, for a terminal: CONFIG GET
// is two words. "commands" lists all. It is empty if there is no such command.
func Help(words []string) string {
	name := strings.ToLower(strings.Join(words, "|"))
	if name == "commands" {
		return listCommands()
	}
	d := DocOf(name)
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
	lines = append(lines, "")
	fact("Cost", d.Complexity)
	fact("Since", d.Since)
	for _, change := range d.History {
		fact(change[0], change[1])
	}
	if d.ReplacedBy != "" {
		fact(d.DeprecatedSince, "Deprecated: use "+d.ReplacedBy)
	}
	for _, sub := range Docs() {
		if strings.HasPrefix(sub.Name, name+"|") && !sub.Internal {
			lines = append(lines, wrap(sub.Syntax, "    ", "            ")...)
		}
	}
	return strings.ReplaceAll(strings.Join(lines, "\n"), "`", "") + "\n"
}

// listCommands lists the commands of each group, without subcommands.
func listCommands() string {
	var groups []string
	names := map[string]string{}
	for _, d := range Docs() {
		if names[d.Group] == "" {
			groups = append(groups, d.Group)
		}
		if !strings.Contains(d.Name, "|") {
			names[d.Group] += " " + strings.ToUpper(d.Name)
		}
	}
	var b strings.Builder
	for _, g := range groups {
		b.WriteString(g + "\n" + strings.Join(wrap(names[g], "    ", "    "), "\n") + "\n")
	}
	b.WriteString("\nfoxtail help SET tells more of a command. Versions below 1 are Foxtail's there,\n" +
		"the others those of Redis or Valkey.\n")
	return b.String()
}

// wrap cuts text into lines of less than 80 characters. The first one begins with
// first, the others with next.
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
