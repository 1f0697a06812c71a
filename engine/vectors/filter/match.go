package filter

import (
	"math/bits"
	"strings"

	"github.com/laurocaetano/foxtail/engine/vectors"
)

// These constants are the estimated costs, in nanoseconds, of visiting a block, a column and a column entry.
const (
	blockCost  = 20
	columnCost = 30
	entryCost  = 1
)

// Match returns the slots whose attributes match. If work is not nil, it is told about how many nanoseconds each
// piece takes; when it returns false, Match ends and returns nil.
func (c *Columns) Match(e *Expr, work func(ns int) bool) *vectors.Bitmap {
	m := matcher{expr: e, found: make([]foundField, len(e.names))}
	m.report = work
	for i, name := range e.names {
		m.found[i].hash = hashOf(name)
	}

	// Each block of 64 slots gives one word of the bitmap.
	var words []uint64
	if last := len(c.pages) - 1; last >= 0 {
		words = make([]uint64, last*pageBlocks+len(c.pages[last].blocks))
	}
	for p := 0; p < len(c.pages) && !m.ended; p++ {
		for i, b := range c.pages[p].blocks {
			if b != nil && m.spend(blockCost) {
				words[p*pageBlocks+i] = m.match(b)
			}
		}
	}

	m.flush()
	if m.ended {
		return nil
	}
	return &vectors.Bitmap{Words: words}
}

// Cost estimates the nanoseconds that Match takes, excluding searches inside strings and lists, whose cost is not
// known in advance.
func (c *Columns) Cost(e *Expr) int64 {
	return int64(c.texts)*int64(1+e.root.cost(true)) + c.partialBytes*jsonByteCost*int64(len(e.names))
}

// Bound estimates the worst-case nanoseconds that Match can take in addition to Cost. It assumes that every operator
// scans every JSON text, and that every string constant is compared with every text.
func (c *Columns) Bound(e *Expr) float64 {
	operators, constantBytes := e.root.size()
	return float64(float64(c.textBytes)*float64(jsonByteCost*operators)) +
		float64(float64(c.texts)*float64(constantBytes))
}

// size returns the number of operators below a node, and the bytes of its strings.
func (n *node) size() (operators, constantBytes int) {
	if n == nil || n.op == opField {
		return 0, 0
	}
	if n.op == opConstant {
		return 0, len(n.constant.text)
	}
	leftOperators, leftBytes := n.left.size()
	rightOperators, rightBytes := n.right.size()
	return 1 + leftOperators + rightOperators, leftBytes + rightBytes
}

// cost estimates the nanoseconds per slot to evaluate n. asTruth says that only n's truth value is needed; only then
// can n be evaluated for a whole block at once.
func (n *node) cost(asTruth bool) int {
	switch {
	case n == nil || n.op == opConstant:
		return 0
	case n.op == opField:
		return entryCost
	case asTruth && (n.op == opAnd || n.op == opOr || n.op == opNot):
		return n.left.cost(true) + n.right.cost(true)
	case asTruth && (n.comparesField() || n.isConstantInField()):
		return entryCost
	case asTruth && n.isFieldInShortList():
		return entryCost * len(n.right.list.members)
	case n.op == opPower && n.right.constant.num != 2:
		return powerCost + n.left.cost(false) + n.right.cost(false)
	}
	return nodeCost + n.left.cost(false) + n.right.cost(false)
}

// comparesField reports whether n compares a field with a constant, as in .year > 1980.
func (n *node) comparesField() bool {
	isComparison := n.op >= opGreater && n.op <= opUnequal
	return isComparison && n.left.op == opField && n.right.op == opConstant
}

// isConstantInField reports whether n looks for a constant in a field, as in "red" in .colors.
func (n *node) isConstantInField() bool {
	return n.op == opIn && n.left.op == opConstant && n.right.op == opField
}

// isFieldInShortList reports whether n looks for a field's value in a short list, as in .year in [1980, 1990].
func (n *node) isFieldInShortList() bool {
	return n.op == opIn && n.left.op == opField && n.right.list != nil && n.right.list.isShort()
}

// matcher runs an expression on one block after the other.
type matcher struct {
	evaluator
	expr     *Expr
	block    *block
	found    []foundField // by the number of the field
	complete uint64       // the slots that have all fields in columns
}

type foundField struct {
	hash     uint32
	column   *column
	isSpread bool // the column has been expanded into evaluator.fields
}

// match returns the bit mask of the block's slots that match the expression.
func (m *matcher) match(b *block) (matches uint64) {
	// m.complete is narrowed to the slots that have all of the expression's fields in columns.
	m.block, m.complete = b, b.slots
	for i, name := range m.expr.names {
		m.spend(len(b.fields))
		f := b.field(name, m.found[i].hash)
		if f == nil {
			m.complete = 0
			break
		}
		m.complete &= f.slots
		m.found[i].column, m.found[i].isSpread = f.column, false
	}

	matches = m.truth(m.expr.root, m.complete)

	// A partial slot has fields that were omitted from the columns, so its JSON text must decide.
	for rest := b.partial &^ m.complete; rest != 0; rest &= rest - 1 {
		if m.place = bits.TrailingZeros64(rest); m.matchesText(b.text(m.place)) {
			matches |= 1 << m.place
		}
	}
	return matches
}

// matchesText evaluates the expression for one element by parsing its JSON text, without using the columns.
func (m *matcher) matchesText(json string) bool {
	for i, name := range m.expr.names {
		if !m.spend(jsonByteCost * len(json)) {
			return false
		}
		v, ok := fieldOf(json, name)
		if !ok {
			return false
		}
		m.valuesOf(i)[m.place] = v
	}
	return m.eval(m.expr.root).isTrue()
}

func (m *matcher) valuesOf(field int) *[blockSlots]value {
	if m.fields == nil {
		m.fields = make([][blockSlots]value, len(m.found))
	}
	return &m.fields[field]
}

// truth returns the subset of the slot mask among for which expression n is true.
func (m *matcher) truth(n *node, among uint64) uint64 {
	if among == 0 || m.ended {
		return 0
	}

	switch {
	case n.op == opAnd:
		return m.truth(n.right, m.truth(n.left, among))
	case n.op == opOr:
		first := m.truth(n.left, among)
		return first | m.truth(n.right, among&^first)
	case n.op == opNot:
		m.spend(nodeCost)
		return among &^ m.truth(n.left, among)
	case n.op == opConstant:
		m.spend(nodeCost)
		if n.constant.isTrue() {
			return among
		}
		return 0
	case n.op == opField:
		return among &^ m.falseIn(m.valuesIn(n))
	case n.comparesField():
		switch n.op {
		case opEqual:
			return among & m.equal(m.valuesIn(n.left), n.right.constant)
		case opUnequal:
			return among &^ m.equal(m.valuesIn(n.left), n.right.constant)
		}
		return among & m.within(m.valuesIn(n.left), rangeOf(n.op, m.numberOf(n.right.constant)))
	case n.isFieldInShortList():
		var slots uint64
		for _, member := range n.right.list.members {
			slots |= m.equal(m.valuesIn(n.left), member)
		}
		return among & slots
	case n.isConstantInField():
		return among & m.containing(m.found[n.right.field].column, n.left.constant, among)
	}
	return m.truthOfEach(n, among)
}

func (m *matcher) valuesIn(field *node) *values { return &m.found[field.field].column.values }

func (m *matcher) numberOf(v value) float64 {
	if v.kind == kindString {
		m.spend(numberCost)
	}
	return v.number()
}

func (m *matcher) truthOfEach(n *node, among uint64) (matches uint64) {
	m.spread(n)
	for ; among != 0 && !m.ended; among &= among - 1 {
		m.place = bits.TrailingZeros64(among)
		if m.eval(n).isTrue() {
			matches |= 1 << m.place
		}
	}
	return matches
}

// spread expands the columns that expression n uses into per-slot arrays, so that n can be evaluated one element at a
// time.
func (m *matcher) spread(n *node) {
	if n == nil {
		return
	}

	m.spread(n.left)
	m.spread(n.right)
	if n.op != opField || m.found[n.field].isSpread {
		return
	}

	m.found[n.field].isSpread = true
	m.spend(2 * blockSlots)
	c := m.found[n.field].column
	to := m.valuesOf(n.field)
	fill := func(slots uint64, v value) {
		for ; slots != 0; slots &= slots - 1 {
			to[bits.TrailingZeros64(slots)] = v
		}
	}

	for _, e := range c.numbers {
		fill(e.slots, numberValue(e.num))
	}
	for _, e := range c.strings {
		fill(e.slots, value{kind: kindString, text: e.text})
	}
	fill(c.nulls, value{kind: kindNull})

	// A column does not keep whole lists, so these are read from the JSON text.
	for lists := c.lists & m.complete; lists != 0; lists &= lists - 1 {
		if i := bits.TrailingZeros64(lists); m.spend(jsonByteCost * len(m.block.text(i))) {
			to[i], _ = fieldOf(m.block.text(i), n.name)
		}
	}
}

func (m *matcher) visit(v *values) { m.spend(columnCost + entryCost*(len(v.numbers)+len(v.strings))) }

func (m *matcher) falseIn(v *values) uint64 {
	m.visit(v)
	slots := v.nulls | v.numbersWithin(numberRange{})
	for i := range v.strings {
		if e := &v.strings[i]; e.text == "" {
			slots |= e.slots
		}
	}
	return slots
}

// numbersWithin returns the mask of slots whose value is a number in r. It is written to avoid data-dependent
// branches.
func (v *values) numbersWithin(r numberRange) (slots uint64) {
	for _, e := range v.numbers {
		with := slots | e.slots
		if r.low > e.num {
			with = slots
		}
		if e.num > r.high {
			with = slots
		}
		slots = with
	}
	return slots
}

// within returns the slots whose value, as a number, is in a range.
func (m *matcher) within(v *values, r numberRange) uint64 {
	m.visit(v)
	slots, hasZero := v.numbersWithin(r), r.has(0)
	if hasZero {
		// Null and lists count as 0.
		slots |= v.nulls | v.lists
	}

	for i := range v.strings {
		e := &v.strings[i]
		isWithin := hasZero // a string that is not numeric counts as 0
		if e.isNumeric {
			isWithin = r.has(m.numberOf(value{kind: kindString, text: e.text}))
		}
		if isWithin {
			slots |= e.slots
		}
	}
	return slots
}

// equal returns the slots with a value that equals w.
func (m *matcher) equal(v *values, w value) (slots uint64) {
	if w.kind == kindNull {
		m.spend(columnCost)
		return v.nulls
	}
	if w.kind != kindString {
		// Without nulls, as a list may have both null and 0.
		return m.within(&values{numbers: v.numbers, strings: v.strings, lists: v.lists}, rangeOf(opEqual, w.num))
	}
	// The string w is compared as a number with numbers and lists, and as text with strings.
	if len(v.numbers) > 0 || v.lists != 0 {
		slots = m.within(&values{numbers: v.numbers, lists: v.lists}, rangeOf(opEqual, m.numberOf(w)))
	}

	m.visit(v)
	hash := hashOf(w.text)
	for i := range v.strings {
		if e := &v.strings[i]; e.hash == hash && m.spend(len(w.text)) && e.text == w.text {
			slots |= e.slots
		}
	}
	return slots
}

// containing returns the slots whose value in c is a list with part as a member, or a string with part as a substring.
// Slots outside the mask among may be omitted.
func (m *matcher) containing(c *column, part value, among uint64) (slots uint64) {
	m.visit(&c.values)
	if c.members != nil {
		slots = m.equal(c.members, part)
	}
	if part.kind == kindString {
		for _, e := range c.strings {
			if e.slots&among != 0 && m.spend(nodeCost+len(e.text)/4) && strings.Contains(e.text, part.text) {
				slots |= e.slots
			}
		}
	}
	return slots
}
