package config

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Table returns all directives in the order in which the help lists them.
func Table() []Directive { return slices.Clone(table) }

// IsIgnored reports whether the directive is accepted with any value of its type, and has no effect.
func (d *Directive) IsIgnored() bool { return d.Doc == "" && d.Check == nil && d.Fixed == "" }

// Remedy returns the advice for a directive that asks for a feature that Foxtail lacks, and is therefore refused
// unless it has its default. Remedy is empty for all other directives.
func (d *Directive) Remedy() string {
	if d.Doc != "" || d.Check == nil {
		return ""
	}
	_, err := d.Check("unsupported")
	return err.Error()
}

// Facts returns the properties that the help lists below a directive's description, such as its default and unit.
func (d *Directive) Facts() []Pair {
	facts := []Pair{{"Default", cmp.Or(d.defaultText(), "empty")}}
	if values := d.valuesText(); values != "" {
		facts = append(facts, Pair{"Values", values})
	}
	if d.Kind == Bytes {
		facts = append(facts, Pair{"Unit", "bytes, or with the suffix kb, mb or gb"})
	} else if d.Unit != "" {
		facts = append(facts, Pair{"Unit", d.Unit})
	}
	_, scope := d.scope()
	facts = append(facts, Pair{"CONFIG SET", scope})
	if d.Alias != "" {
		facts = append(facts, Pair{"Alias", d.Alias})
	}
	return facts
}

// scope returns which nodes CONFIG SET changes, as a mark for the list of directives and in words.
func (d *Directive) scope() (mark, text string) {
	switch {
	case d.is(Immutable):
		return " ", "not allowed; restart the node with the new value"
	case d.is(Shared | ChangesUser):
		return "+", "changes all nodes, and survives restarts"
	}
	return "*", "changes one node, until its next start"
}

func (d *Directive) valuesText() string {
	switch {
	case d.Kind == Bool:
		return "yes, no"
	case d.Kind == Enum:
		return strings.Join(d.Values, ", ")
	case d.Kind == Int && d.Max != 0 && d.Max < math.MaxInt32:
		return fmt.Sprintf("%d to %d", d.Min, d.Max)
	case d.Kind == Bytes && d.Min > 0:
		return "at least " + bytesText(d.Min)
	}
	return ""
}

// defaultText returns the default as people write it: 1gb, not 1073741824.
func (d *Directive) defaultText() string {
	if n, err := parseBytes(d.Default); d.Kind == Bytes && err == nil {
		return bytesText(n)
	}
	return d.Default
}

func bytesText(n int64) string {
	text := strconv.FormatInt(n, 10)
	for _, u := range byteUnits[:3] {
		if n > 0 && n%u.factor == 0 {
			text = strconv.FormatInt(n/u.factor, 10) + u.suffix
		}
	}
	return text
}

// Help returns the output of `foxtail help DIRECTIVE`, or "" if no directive has the name.
func Help(name string) string {
	d := byName[strings.ToLower(strings.TrimPrefix(name, "--"))]
	switch {
	case d == nil:
		return ""
	case d.IsIgnored():
		return d.Name + "\n" + indented("Accepted for compatibility with redis.conf, and has no effect.")
	case d.Fixed != "":
		return d.Name + "\n" + indented("Only the default is supported: "+d.Fixed+". "+
			"CONFIG SET refuses another value, and a node that starts with one logs a warning.")
	case d.Doc == "":
		return d.Name + "\n" + indented("A node refuses to start if this directive is enabled: "+d.Remedy()+".")
	}
	text := d.Name + "\n" + indented(d.Doc) + "\n"
	for _, f := range d.Facts() {
		text += fmt.Sprintf("    %-11s %s\n", f.Name, f.Value)
	}
	return text
}

// Directives returns the output of `foxtail help directives`, which has one line for each directive.
func Directives() string {
	var b, ignored, fixed strings.Builder
	b.WriteString("Set directives as flags (--port 7000), in a file (port 7000) or as environment variables\n" +
		"(FOXTAIL_PORT=7000). CONFIG SET changes a directive marked * on one node, and a directive\n" +
		"marked + on all nodes. Defaults are in brackets. foxtail help DIRECTIVE has the details.\n")
	for i := range table {
		d := &table[i]
		if d.Section != "" {
			fmt.Fprintf(&b, "\n%s\n", d.Section)
		}
		if d.IsIgnored() {
			ignored.WriteString(" " + d.Name)
		} else if d.Fixed != "" {
			fixed.WriteString(" " + d.Name)
		} else if d.Doc != "" {
			mark, _ := d.scope()
			fmt.Fprintf(&b, "%s %-34s %s\n", mark, d.Name, d.summary())
		}
	}
	b.WriteString("\nSupported only with their defaults:\n" + indented(fixed.String()))
	b.WriteString("\nAccepted and ignored, so that an existing redis.conf works:\n" + indented(ignored.String()))
	return b.String()
}

// summary returns the first sentence of the description, with the unit and the default.
func (d *Directive) summary() string {
	text, _, _ := strings.Cut(d.Doc, ". ")
	text = strings.TrimSuffix(text, ".") + "."
	if d.Default != "" {
		text += " [" + strings.TrimSpace(d.defaultText()+" "+d.Unit) + "]"
	}
	return text
}

// indented wraps text into indented lines of fewer than 80 characters.
func indented(text string) string {
	const indent, width = "   ", 80
	all := ""
	line := indent
	for word := range strings.FieldsSeq(text) {
		if line != indent && len(line)+1+len(word) >= width {
			all, line = all+line+"\n", indent
		}
		line += " " + word
	}
	return all + line + "\n"
}
