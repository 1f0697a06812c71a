package jsondoc

// Doc is a document that can be changed, by an Editor. Not safe for concurrent use, but for this: while a Doc is
// cloned and the clone is changed, other goroutines may read its Value.
type Doc struct {
	root  Value
	owner *token
}

// NewDoc returns a document with a value. Changes of the document never show in the value.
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
	parents []Value // in which they are taken
}

// Holder has a document.
type Holder interface {
	// Writable returns the document, or a clone, to be changed. An Editor calls it once, when a change is certain.
	Writable() *Doc
}

// Begin starts to change the document in which f has located matches. Changes spend from the same budget.
// REQUIRES: if there are several matches, the Doc is a new one or a clone: changes must not move what they refer to.
func (e *Editor) Begin(h Holder, f *Finder) {
	e.root, e.holder, e.doc, e.found, e.budget, e.chunk = f.root, h, nil, f, f.budget, e.chunk[:0]
}

// Result returns the document as it is now, and whether it has changed. It is valid until the next Begin.
func (e *Editor) Result() (v Value, changed bool) { return e.root, e.doc != nil }

// Reset lets go of the document.
func (e *Editor) Reset() {
	e.root, e.doc, e.steps, e.parents = Value{}, nil, kept(e.steps), kept(e.parents)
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

// Seek goes to a match, where the next change happens, and returns its value as it is now. It returns false if
// earlier changes have removed the match. It spends the steps for the way there and back.
func (e *Editor) Seek(m Match) (Value, bool) {
	clear(e.parents)
	e.steps, e.parents = e.found.appendSteps(e.steps[:0], m), e.parents[:0]
	v := e.root
	for i, s := range e.steps {
		e.budget.Spend(2 * (v.StepsToEnter() + len(s.name)/bytesPerStep))
		e.parents = append(e.parents, v)
		if v.t != nil && i == len(e.steps)-1 && len(e.found.Matches) == 1 {
			v = m.Value // nothing has changed yet
		} else if v = v.child(s); !v.exists() {
			return v, false
		}
	}
	e.parents = append(e.parents, v)
	return v, true
}

// current is the value that Seek has returned.
func (e *Editor) current() Value { return e.parents[len(e.steps)] }

// Shape is what an Editor must know of values to keep the limits.
type Shape struct{ size, height int }

// ShapeOf returns the shape of values. It goes through them.
func ShapeOf(values ...Value) Shape { return new(Budget).ShapeOf(values...) }

// ShapeOf is the function ShapeOf that may pause, but spends no steps.
func (b *Budget) ShapeOf(values ...Value) (s Shape) {
	for _, v := range values {
		s = Shape{s.size + v.Size(), max(s.height, v.height(b))}
	}
	return s
}

// admit checks that the document can get values so many levels below the match, and lose freed bytes for them.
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

// store puts v in the place of the container at a depth on the way to the match, or of the match itself.
func (e *Editor) store(depth int, v Value) {
	for i := depth - 1; i >= 0; i-- {
		v = e.with(e.parents[i], e.steps[i], put, v)
	}
	e.root, e.writable().root = v, v
}

// Replace gives the match another value, whose shape is s.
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
	if last := len(e.steps) - 1; err == nil {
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

// AddMember gives an object the member that the last step of a path names. REQUIRES: p.Parent says that it does.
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
	n, tag := len(v.Str())+len(tail.Str()), byte(tagString)
	if err := e.admit(Shape{size: n + 8}, 0, v.Size()); err != nil {
		return 0, err
	}
	if v.b[0] == tagEscaped || tail.b[0] == tagEscaped {
		tag = tagEscaped
	}
	b := appendHead(e.alloc(containerSize(n)), tag, n)
	if tag == tagString && n < 256-tagShortString {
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

// Cut removes the elements of an array from one index up to another, and then all from an index of the rest on.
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

// merged returns v with a patch. v may be the zero Value.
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
		if old := v.child(s); change.Kind() != Null {
			v = e.with(v, s, put, e.merged(old, change))
		} else if old.exists() {
			v = e.with(v, s, remove, Value{})
		}
	}
	return v
}

// with returns a container with one change.
func (e *Editor) with(c Value, s step, how change, v Value) Value {
	if t, _ := c.floats(); t != 0 {
		return e.withFloat(c, s.index, how, v)
	}
	if c.t == nil {
		b := c.content()
		start, _, end := locate(b, s)
		if how == insert {
			end = start
		}
		if how == remove {
			last := len(b) // as in Redis, the last member takes the place; a tree keeps its order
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

// without returns an array without the elements from one index up to another.
func (e *Editor) without(c Value, from, to int) Value {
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
