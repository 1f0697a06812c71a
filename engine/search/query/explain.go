package query

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Explain returns the FT.EXPLAIN output for a tree that Parse built with o. The optional callback stem returns the
// stem of a Word node and the fields in which the stem is searched, or false if the word is not stemmed.
func Explain(n *Node, o Options, stem func(*Node) (string, Mask, bool)) string {
	e := explainer{Options: o, stem: stem}
	e.node(n, 0)
	return e.String()
}

type explainer struct {
	strings.Builder
	Options
	counted int // the output bytes already reported to Work
	stem    func(*Node) (string, Mask, bool)
}

func (e *explainer) printf(format string, args ...any) { fmt.Fprintf(e, format, args...) }

func (e *explainer) indent(depth int) { e.WriteString(strings.Repeat("  ", depth)) }

// begin starts a line, with the fields to which its node is limited.
func (e *explainer) begin(depth int, m Mask) {
	if e.isFull() {
		return
	}
	e.indent(depth)
	if m == AllFields {
		return
	}
	e.did(len(e.Fields) / 64)
	var names []string
	for _, f := range e.Fields {
		if f.Kind == TextField && !f.NoIndex && m.Has(f.TextNumber) {
			names = append(names, f.Name)
		}
	}
	if names == nil {
		names = []string{"NULL"}
	}
	e.printf("@%s:", strings.Join(names, "|"))
}

func (e *explainer) group(title string, n *Node, depth int) {
	e.printf("%s{\n", title)
	for _, c := range n.Children {
		e.node(c, depth+1)
	}
	e.indent(depth)
	e.WriteByte('}')
}

func (e *explainer) word(depth int, m Mask, text string, weight float64) {
	e.begin(depth, m)
	if text == "" {
		text = `""`
	}
	e.WriteString(text)
	if weight != 1 {
		e.printf(" => {$weight: %s;}", short(weight))
	}
	e.WriteByte('\n')
}

// words prints a Word node. A stemmed word is printed as a UNION with its stem, and a multi-word tag as an INTERSECT.
func (e *explainer) words(n *Node, depth int) {
	var stem string
	var stemMask Mask
	hasStem := false
	if e.stem != nil && n.written == nil {
		stem, stemMask, hasStem = e.stem(n)
	}

	switch {
	case hasStem:
		e.begin(depth, n.Mask)
		e.WriteString("UNION {\n")
		e.word(depth+1, n.Mask, n.Text, n.Weight)
		e.word(depth+1, stemMask, "+"+stem+"(expanded)", 1)
		if stem != n.Text {
			e.word(depth+1, stemMask, stem+"(expanded)", 1)
		}
	case len(n.written) > 1:
		e.begin(depth, n.Mask)
		e.WriteString("INTERSECT {\n")
		for _, w := range n.written {
			e.word(depth+1, n.Mask, Lower(unescape(w)), 1)
		}
	default:
		e.word(depth, n.Mask, n.Text, n.Weight)
		return
	}

	e.indent(depth)
	e.WriteString("}\n")
}

func (n *Node) asWritten() string {
	if n.written != nil {
		return n.written[0]
	}
	return n.Text
}

func (e *explainer) isFull() bool { return e.ExplainedMax > 0 && e.Len() > e.ExplainedMax }

// node prints n and its children in the format of FT.EXPLAIN, indented by depth levels.
func (e *explainer) node(n *Node, depth int) {
	if e.isFull() {
		return
	}
	e.did(1 + (e.Len()-e.counted)/512)
	e.counted = e.Len()

	switch n.Kind {
	case Word:
		e.words(n, depth)
		return
	case Numeric, Geo:
		e.indent(depth)
	default:
		e.begin(depth, n.Mask)
	}

	switch n.Kind {
	case None:
		e.WriteString("<empty>")
	case All:
		e.WriteString("<WILDCARD>")
	case And:
		if n.Exact {
			e.group("EXACT ", n, depth)
		} else {
			e.group("INTERSECT ", n, depth)
		}
	case Or:
		e.group("UNION ", n, depth)
	case Not:
		e.group("NOT", n, depth)
	case Optional:
		e.group("OPTIONAL", n, depth)
	case Tag:
		e.group("TAG:@"+n.Field.Name+" ", n, depth)
	case Numeric:
		r := n.Range
		e.printf("NUMERIC {%s %s @%s %s %s}",
			fixed(r.Min), below(r.ExcludesMin), n.Field.Name, below(r.ExcludesMax), fixed(r.Max))
	case Geo:
		c := n.Circle
		e.printf("GEO %s:{%s,%s --> %s %s}",
			n.Field.Name, fixed(c.Longitude), fixed(c.Latitude), fixed(c.Radius), c.Unit)
	case Shape:
		e.printf("GEOSHAPE{%d %s}", slices.Index(relations, n.Text)+1, n.asWritten())
	case Missing:
		e.printf("ISMISSING{%s}", n.Field.Name)
	case Vector:
		e.vector(n, depth)
	case Prefix:
		e.printf("PREFIX{%s*}", n.asWritten())
	case Suffix:
		e.printf("SUFFIX{*%s}", n.asWritten())
	case Infix:
		e.printf("INFIX{*%s*}", n.asWritten())
	case Wildcard:
		e.printf("WILDCARD{%s}", n.Text)
	case Fuzzy:
		e.printf("FUZZY{%s}", n.Text)
	}

	e.attributes(n)
	e.WriteByte('\n')
}

func (e *explainer) attributes(n *Node) {
	if n.Weight == 1 && n.Slop == -1 && !n.InOrder {
		return
	}
	e.WriteString(" => {")
	if n.Weight != 1 {
		e.printf(" $weight: %s;", short(n.Weight))
	}
	if n.Slop != -1 {
		e.printf(" $slop: %d;", n.Slop)
	}
	if n.Slop != -1 || n.InOrder {
		e.printf(" $inorder: %t;", n.InOrder)
	}
	e.WriteString(" }")
}

func (e *explainer) vector(n *Node, depth int) {
	if len(n.Children) > 0 {
		e.group("VECTOR ", n, depth)
		e.WriteString(" => {")
	} else {
		e.WriteString("VECTOR {")
	}
	v := n.Nearest
	if v.IsRange {
		e.printf("Vectors that are within %s distance radius from", short(v.Radius))
	} else {
		e.printf("K=%d nearest vectors to", v.K)
	}
	e.printf(" `$%s` in vector index associated with field @%s", v.blobParam, n.Field.Name)
	for _, o := range v.Options {
		e.printf(", %s = %s", o[0], o[1])
	}
	if v.As != "" {
		e.printf(", yields distance as `%s`", v.As)
	}
	e.WriteByte('}')
}

func below(isExcluded bool) string {
	if isExcluded {
		return "<"
	}
	return "<="
}

// fixed and short write v as %f and %g do in C.
func fixed(v float64) string { return formatFloat(v, 'f') }
func short(v float64) string { return formatFloat(v, 'g') }

func formatFloat(v float64, verb byte) string {
	switch {
	case math.IsInf(v, 1):
		return "inf"
	case math.IsInf(v, -1):
		return "-inf"
	}
	return strconv.FormatFloat(v, verb, 6, 64)
}
