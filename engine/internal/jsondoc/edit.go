package jsondoc

// Doc is a mutable document, which is modified through an Editor. It is not safe for concurrent use, with one
// exception: other goroutines may read its Value while the Doc is cloned and the clone is modified.
type Doc struct {
	root  Value
	owner *token
}

// NewDoc returns a document whose initial content is v. Editing the document never modifies v.
func NewDoc(v Value) Doc { return Doc{root: v} }

// Value returns the content.
func (d *Doc) Value() Value { return d.root }

// Clone returns a copy in constant time. Both share their parts until they change them.
func (d *Doc) Clone() Doc {
	d.owner = nil
	return Doc{root: d.root}
}

// Memory estimates the bytes that the value takes, by its content alone. Nodes and serial numbers add to a tree.
func (v Value) Memory() int {
	if v.t != nil {
		return v.Size() + v.Size()/5 + 256
	}
	return v.Size()
}

// Editor changes a document at the matches of a path. A method that returns an error has changed nothing. Values are
// copied or shared, and stay as they are.
type Editor struct {
	root   Value
	holder Holder
	doc    *Doc // nil before the first change
	found  *Finder
	budget *Budget

	chunk   []byte  // memory for packed containers
	steps   []step  // from the root to the match
	parents []Value // the value at each level of steps, ending with the match
}

// Holder is the owner of a document, from which an Editor obtains write access.
type Holder interface {
	// Writable returns the document, or a clone, to be changed. An Editor calls it once, when a change is certain.
	Writable() *Doc
}

// Begin prepares e to edit the document in which f has located matches. Edits are charged to f's budget. REQUIRES: if
// there are several matches, the Doc is new or a clone, so that edits do not move the bytes to which the matches
// refer.
func (e *Editor) Begin(h Holder, f *Finder) {
	e.root = f.root
	e.holder = h
	e.doc = nil
	e.found = f
	e.budget = f.budget
	e.chunk = e.chunk[:0]
}

// Result returns the document as it is now, and whether it has changed. It is valid until the next Begin.
func (e *Editor) Result() (v Value, changed bool) { return e.root, e.doc != nil }

// Reset drops the Editor's references to the document.
func (e *Editor) Reset() {
	e.root = Value{}
	e.doc = nil
	e.steps = kept(e.steps)
	e.parents = kept(e.parents)
}

func (e *Editor) writable() *Doc {
	if e.doc == nil {
		e.doc = e.holder.Writable()
	}
	return e.doc
}

func (e *Editor) owner() *token {
	d := e.writable()
	if d.owner == nil {
		d.owner = new(token)
	}
	return d.owner
}

// alloc returns an empty buffer with room for n bytes.
func (e *Editor) alloc(n int) []byte {
	if n > keptMax {
		return make([]byte, 0, n)
	}
	if n > cap(e.chunk)-len(e.chunk) {
		e.chunk = make([]byte, 0, keptMax)
	}
	at := len(e.chunk)
	e.chunk = e.chunk[:at+n]
	return e.chunk[at : at : at+n]
}

// Seek selects m as the target of the next edit, and returns its current value. It returns false if earlier edits have
// removed the match. It charges the budget for descending to the match and for rewriting its ancestors.
func (e *Editor) Seek(m Match) (Value, bool) {
	clear(e.parents)
	e.steps = e.found.appendSteps(e.steps[:0], m)
	e.parents = e.parents[:0]
	v := e.root
	for i, s := range e.steps {
		e.budget.Spend(2 * (v.StepsToEnter() + len(s.name)/bytesPerStep))
		e.parents = append(e.parents, v)
		if v.t != nil && i == len(e.steps)-1 && len(e.found.Matches) == 1 {
			v = m.Value // With a single match, no earlier edit has changed the value, so skip the lookup in the tree.
		} else if v = v.child(s); !v.exists() {
			return v, false
		}
	}
	e.parents = append(e.parents, v)
	return v, true
}

// current is the value that Seek has returned.
func (e *Editor) current() Value { return e.parents[len(e.steps)] }

// Shape holds the total size and maximum nesting depth of values, which an Editor needs to enforce SizeMax and
// DepthMax.
type Shape struct{ size, height int }

// ShapeOf returns the total size and maximum nesting depth of values. It may call b.Pause, but does not count against
// the limit.
func (b *Budget) ShapeOf(values ...Value) (s Shape) {
	for _, v := range values {
		s = Shape{s.size + v.Size(), max(s.height, v.height(b))}
	}
	return s
}

// admit returns an error if adding values of shape s would exceed the depth, size or step limit. The parameter below
// is the depth of the new values relative to the current match, and freed is the number of bytes that they replace.
func (e *Editor) admit(s Shape, below, freed int) error {
	const heads = 4 * DepthMax // the lengths of containers may grow, too
	grown := s.size - freed
	if at := len(e.steps) + below - 1; at >= 0 { // the container that changes
		grown += e.parents[at].growthMax()
	}
	switch {
	case len(e.steps)+below+s.height >= DepthMax:
		return ErrTooDeep
	case grown > 0 && e.root.Size()+grown+heads > SizeMax:
		return ErrTooLarge
	}
	e.budget.Spend(1 + s.size/bytesPerStep)
	return e.budget.Err()
}

// store replaces the value at the given depth on the path to the current match with v, and updates its ancestors.
func (e *Editor) store(depth int, v Value) {
	for i := depth - 1; i >= 0; i-- {
		v = e.with(e.parents[i], e.steps[i], put, v)
	}
	e.root, e.writable().root = v, v
}

// Replace sets the match selected by Seek to v. s must be the Shape of v.
func (e *Editor) Replace(v Value, s Shape) error {
	err := e.admit(s, 0, e.current().Size())
	if err == nil {
		e.store(len(e.steps), v)
	}
	return err
}

// Remove removes the match. REQUIRES: it is not the root.
func (e *Editor) Remove() error {
	err := e.budget.Err()
	last := len(e.steps) - 1
	if err == nil {
		e.store(last, e.with(e.parents[last], e.steps[last], remove, Value{}))
	}
	return err
}

// Clear empties a container, and sets a number to 0.
func (e *Editor) Clear() error {
	switch e.current().Kind() {
	case Array:
		return e.Replace(emptyArray, Shape{})
	case Object:
		return e.Replace(emptyObject, Shape{})
	}
	return e.Replace(Value{b: appendInt(e.alloc(1), 0)}, Shape{})
}

// AddMember adds a member with value v and shape s to the currently selected object. The last step of p gives the
// name. REQUIRES: p ends with a name, as reported by p.Parent.
func (e *Editor) AddMember(p *Path, v Value, s Shape) error {
	name := p.segments[len(p.segments)-1].step
	err := e.admit(Shape{s.size + len(name.name), s.height}, 1, 0)
	if err == nil {
		e.store(len(e.steps), e.with(e.current(), name, put, v))
	}
	return err
}

// AppendString appends one String to another, and returns the new length.
func (e *Editor) AppendString(tail Value) (int, error) {
	v := e.current()
	n := len(v.Str()) + len(tail.Str())
	tag := byte(tagString)
	if err := e.admit(Shape{size: n + 8}, 0, v.Size()); err != nil {
		return 0, err
	}

	if v.b[0] == tagEscaped || tail.b[0] == tagEscaped {
		tag = tagEscaped
	}
	b := appendHead(e.alloc(containerSize(n)), tag, n)
	if tag == tagString && n < 256-tagShortString {
		// The length of a short string is part of its tag byte, which replaces the general head.
		b = append(b[:0], byte(tagShortString+n))
	}
	e.store(len(e.steps), Value{b: append(append(b, v.Str()...), tail.Str()...)})
	return n, nil
}

// Insert adds values to an array, before an index that is at most its length.
func (e *Editor) Insert(at int, values []Value, s Shape) error {
	v := e.current()
	e.budget.Spend(len(values) * 2 * v.StepsToEnter())
	if err := e.admit(s, 1, 0); err != nil {
		return err
	}
	for i, element := range values {
		v = e.with(v, step{index: at + i}, insert, element)
		e.budget.progress(16)
	}
	e.store(len(e.steps), v)
	return nil
}

// Cut removes the elements [from, to) of the currently selected array, and then truncates the array to at most keep
// elements.
func (e *Editor) Cut(from, to, keep int) error {
	v := e.current()
	if !e.budget.Spend(4 * v.StepsToEnter()) {
		return ErrSteps
	}
	v = e.without(v, from, to)
	e.store(len(e.steps), e.without(v, keep, v.Len()))
	return nil
}

// Merge applies a patch to the match, as RFC 7396 says.
func (e *Editor) Merge(patch Value, s Shape) error {
	e.budget.Spend(patch.StepsToRead() * 16)
	err := e.admit(s, 0, 0)
	if err == nil {
		e.store(len(e.steps), e.merged(e.current(), patch))
	}
	return err
}

// merged returns the result of applying a JSON merge patch to v. v may be the zero Value.
func (e *Editor) merged(v, patch Value) Value {
	if patch.Kind() != Object {
		return patch
	}
	if !v.exists() || v.Kind() != Object {
		v = emptyObject
	}
	for name, change := range patch.children {
		s := step{name: name}
		e.budget.progress(32)
		old := v.child(s)
		if change.Kind() != Null {
			v = e.with(v, s, put, e.merged(old, change))
		} else if old.exists() {
			v = e.with(v, s, remove, Value{})
		}
	}
	return v
}

// with returns container c after putting v, inserting v, or removing the entry at step s.
func (e *Editor) with(c Value, s step, how change, v Value) Value {
	if t, _ := c.floats(); t != 0 {
		return e.withFloat(c, s.index, how, v)
	}

	if c.t == nil {
		// The container is packed into bytes. It becomes a tree below only if the result would exceed packedMax.
		b := c.content()
		start, _, end := locate(b, s)
		if how == insert {
			end = start
		}

		if how == remove {
			// As in Redis, an object's last member takes the place of the removed member, although a tree keeps its
			// order. The loop finds the offset of that member. In an array, s.name is nil and b[last:] stays empty.
			last := len(b)
			for at := end; s.name != nil && at < len(b); at += valueSize(b[at:]) {
				last, at = at, at+nameSize(b[at:])
			}
			return e.joined(c, b[:start], b[last:], b[end:last])
		}

		if len(b)-(end-start)+len(s.name)+v.Size() <= packedMax {
			return e.joined(c, b[:start], s.name, v.b, b[end:])
		}

		if len(b) == 0 {
			first := builder{owner: e.owner(), limit: runMax()}
			first.add(entry{s.name, 0, v})
			return first.tree(c.Kind(), 1)
		}
		c = c.asTree(e.owner())
		e.budget.Spend(packedMax / 4)
	}

	t := e.owner().ownTree(c.t)
	t.edit(s, how, v)
	return Value{t: t}.packedIfSmall()
}

// without returns array c with the elements [from, to) removed.
func (e *Editor) without(c Value, from, to int) Value {
	// The array is a float array (t != 0), a packed array (c.t == nil), or a tree.
	switch t, _ := c.floats(); {
	case from >= to:
		return c
	case t != 0:
		return e.spliced(c, from, to, nil)
	case c.t == nil:
		b := c.content()
		return e.joined(c, b[:skipElements(b, from)], b[skipElements(b, to):])
	case to-from == c.Len():
		return emptyArray
	}
	t := e.owner().ownTree(c.t)
	t.root.cut(from, to)
	t.shorten()
	return Value{t: t}.packedIfSmall()
}

// joined returns a packed container of the same kind as c, whose content is the parts.
func (e *Editor) joined(c Value, parts ...[]byte) Value {
	n := 0
	for _, part := range parts {
		n += len(part)
	}
	b := appendHead(e.alloc(containerSize(n)), c.b[0], n)
	for _, part := range parts {
		b = append(b, part...)
	}
	return Value{b: b}
}
