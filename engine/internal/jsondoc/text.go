package jsondoc

import (
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/pieces"
)

// TextMax is the longest text that a Printer makes.
const TextMax = 512 << 20

// AppendText appends the value as JSON without white space.
func (v Value) AppendText(dst []byte) []byte { return v.AppendTextPieces(dst, nil) }

// Printer makes JSON text, of values and of containers that its caller puts together.
type Printer struct {
	Text []byte

	// Newline comes before each element and member, and before the end of a container that has some. Indent follows it
	// once for each level. Space follows a colon.
	Indent, Newline, Space []byte

	// Budget is charged for the output. If it is nil, neither the work nor the length of the output is limited.
	Budget *Budget
	// Err is the first error. After it, Text is incomplete.
	Err error

	flush    func([]byte) []byte // the callback of AppendTextPieces, or nil
	isStored bool                // write float arrays in the snapshot syntax

	depth   int
	isEmpty bool // the open container has nothing yet
	paid    int  // the bytes of Text already charged to Budget
}

// Value appends a value.
func (p *Printer) Value(v Value) {
	if p.Err == nil && p.Budget != nil && !p.Budget.Spend(v.Size()/16) { // before the work, which may be too much
		p.Err = ErrSteps
	}
	if p.Err == nil {
		p.value(v)
		p.pay(0)
	}
}

// Open begins a container with a bracket or a brace.
func (p *Printer) Open(opener byte) {
	p.Text = append(p.Text, opener)
	p.depth++
	p.isEmpty = true
}

// Close ends a container.
func (p *Printer) Close(closer byte) {
	p.depth--
	if !p.isEmpty {
		p.newLine()
	}
	p.Text, p.isEmpty = append(p.Text, closer), false
}

// Element begins an element. Its value must follow.
func (p *Printer) Element() {
	if !p.isEmpty {
		p.Text = append(p.Text, ',')
	}
	p.isEmpty = false
	p.newLine()
}

// Member begins a member. Its value must follow.
func (p *Printer) Member(name []byte) {
	p.Element()
	p.Text = appendQuoted(p.Text, name)
	p.colon()
}

func (p *Printer) colon() {
	p.Text = append(p.Text, ':')
	if len(p.Space) > 0 && p.pay(len(p.Space)) {
		p.Text = append(p.Text, p.Space...)
	}
}

func (p *Printer) newLine() {
	if n := len(p.Newline) + p.depth*len(p.Indent); n > 0 && p.pay(n) {
		p.Text = append(p.Text, p.Newline...)
		for range p.depth {
			p.Text = append(p.Text, p.Indent...)
		}
	}
}

// pay charges the budget for the output so far plus the given number of upcoming bytes. It returns false if an error
// has occurred.
func (p *Printer) pay(more int) bool {
	if p.Budget != nil && p.Err == nil {
		steps := (len(p.Text) + more - p.paid) / 16
		p.paid += steps * 16
		if len(p.Text)+more > TextMax {
			p.Err = ErrLongText
		} else if !p.Budget.Spend(steps) {
			p.Err = ErrSteps
		} else {
			p.reserve(more)
		}
	}
	return p.Err == nil
}

// unpaidMax is the number of output bytes after which printing a container charges the budget.
const unpaidMax = 4096

// reserve grows p.Text by the given number of bytes, plus room for the short values printed before the budget is next
// charged. A long text is copied in pieces, with calls of Budget.Yield in between. REQUIRES: the printer has a budget.
func (p *Printer) reserve(bytes int) {
	p.Text = pieces.Reserve(p.Text, bytes+4*unpaidMax, p.Budget.yield)
}

func (p *Printer) value(v Value) {
	if p.flush != nil && p.inPieces(v) {
		return
	}

	switch kind := v.Kind(); kind {
	case Null:
		p.Text = append(p.Text, "null"...)
	case Bool:
		p.Text = strconv.AppendBool(p.Text, v.Bool())
	case Integer:
		p.Text = strconv.AppendInt(p.Text, v.Int(), 10)
	case Number:
		p.Text = v.appendDecimalText(p.Text)
	case String:
		if len(v.b) >= unpaidMax && p.Budget != nil {
			p.reserve(len(v.b))
		}
		if v.b[0] == tagEscaped {
			p.Text = appendQuoted(p.Text, v.Str())
		} else {
			p.Text = append(append(append(p.Text, '"'), v.Str()...), '"')
		}
	default:
		if t, _ := v.floats(); t != 0 && p.isStored {
			p.Text = appendStoredFloats(p.Text, v)
			return
		}
		// kind-Array is 0 for an array and 1 for an object.
		p.Open("[{"[kind-Array])
		v.children(p.child)
		p.Close("]}"[kind-Array])
	}
}

func (p *Printer) child(name []byte, v Value) bool {
	switch {
	case name == nil:
		p.Element()
	case name[0] >= namePlain:
		p.Member(plainName(name))
	default:
		p.Element()
		p.Text = append(unpackName(append(p.Text, '"'), name), '"')
		p.colon()
	}
	p.value(v)
	p.flushIfFull()
	return p.Err == nil && (len(p.Text)-p.paid < unpaidMax || p.pay(0))
}

func appendQuoted(dst, s []byte) []byte { return append(appendEscaped(append(dst, '"'), s), '"') }

// appendEscaped appends s with the escapes of a JSON string, without enclosing quotes.
func appendEscaped(dst, s []byte) []byte {
	const hex = "0123456789abcdef"
	for {
		n := ordinaryPrefix(s)
		dst = append(dst, s[:n]...)
		if n == len(s) {
			return dst
		}
		switch ch := s[n]; {
		case ch >= ' ':
			// The byte is a quote or a backslash.
			dst = append(dst, '\\', ch)
		case ch >= '\b' && ch <= '\r' && ch != '\v':
			// The bytes \b, \t, \n, \v, \f and \r are consecutive. The space stands for \v, which has no short escape
			// in JSON.
			dst = append(dst, '\\', "btn fr"[ch-'\b'])
		default:
			dst = append(dst, '\\', 'u', '0', '0', hex[ch>>4], hex[ch&15])
		}
		s = s[n+1:]
	}
}
