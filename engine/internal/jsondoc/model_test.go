package jsondoc

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// smallTrees lowers the node size limits for one test, so that small documents become trees of many levels.
func smallTrees(t testing.TB, content, kids int) {
	oldContent, oldKids := packedMax, kidsMax
	packedMax, kidsMax = content, kids
	t.Cleanup(func() { packedMax, kidsMax = oldContent, oldKids })
}

// plain is a JSON value in the reference model.
type plain struct {
	kind  Kind
	text  string   // JSON text of a scalar
	names []string // member names of an object
	kids  []*plain
}

func (p *plain) String() string {
	if p.kind < Array {
		return p.text
	}
	var parts []string
	for i, kid := range p.kids {
		parts = append(parts, kid.String())
		if p.kind == Object {
			parts[i] = strconv.Quote(p.names[i]) + ":" + parts[i]
		}
	}
	return "[{"[p.kind-Array:][:1] + strings.Join(parts, ",") + "]}"[p.kind-Array:][:1]
}

func (p *plain) clone() *plain {
	c := &plain{p.kind, p.text, slices.Clone(p.names), nil}
	for _, kid := range p.kids {
		c.kids = append(c.kids, kid.clone())
	}
	return c
}

func (p *plain) remove(i int) {
	last := len(p.kids) - 1
	if p.kind == Object && must(Parse([]byte(p.String()))).t == nil {
		p.names[i], p.kids[i], i = p.names[last], p.kids[last], last
	}
	p.kids = slices.Delete(p.kids, i, i+1)
	if p.kind == Object {
		p.names = slices.Delete(p.names, i, i+1)
	}
}

func (p *plain) merge(patch *plain) {
	if patch.kind != Object {
		*p = *patch.clone()
		return
	}
	if p.kind != Object {
		*p = plain{kind: Object}
	}
	for i, name := range patch.names {
		at := slices.Index(p.names, name)
		if at < 0 {
			at, p.names, p.kids = len(p.kids), append(p.names, name), append(p.kids, &plain{text: "null"})
		}
		if patch.kids[i].kind == Null {
			p.remove(at)
		} else {
			p.kids[at].merge(patch.kids[i])
		}
	}
}

type chooser struct{ *rand.Rand }

func (c chooser) name() string {
	n := c.IntN(40)
	names := []string{commonNames[n], fmt.Sprint("k", n), fmt.Sprint("é\n", n), strings.Repeat("longName", n/4)}
	return names[c.IntN(4)]
}

func (c chooser) value(depth int) *plain {
	switch c.IntN(5 + 2*depth) {
	case 0:
		return &plain{kind: Null, text: "null"}
	case 1:
		return &plain{kind: Integer, text: fmt.Sprint(int64(c.Uint64()) >> c.IntN(64))}
	case 2:
		return &plain{kind: Number, text: fmt.Sprintf("%d.%d0", c.IntN(999), c.IntN(99))}
	case 3, 4:
		return &plain{kind: String, text: strconv.Quote(strings.Repeat("a\"b"[c.IntN(3):], c.IntN(1<<c.IntN(7))))}
	}
	p := &plain{kind: Array + Kind(c.IntN(2))}
	for range c.IntN(2 << c.IntN(5)) {
		name := c.name()
		if p.kind == Array {
			p.kids = append(p.kids, c.value(depth/2))
		} else if !slices.Contains(p.names, name) {
			p.names, p.kids = append(p.names, name), append(p.kids, c.value(depth/2))
		}
	}
	return p
}

// spot is a value of the model that a path matches, with its parent.
type spot struct{ parent, value *plain }

// path returns a random JSONPath, and the values of the model that it matches.
func (c chooser) path(root *plain) (string, []spot) {
	path, spots := "$", []spot{{nil, root}}
	for depth := c.IntN(4); depth > 0 && len(spots) > 0; depth-- {
		first, start, end := spots[0].value, 0, 0
		var picks func(p *plain, i int) bool
		switch at := c.IntN(len(first.kids) + 1); {
		case at == len(first.kids) && c.IntN(4) > 0:
			return path, spots
		case at == len(first.kids):
			path, picks = path+"[*]", func(*plain, int) bool { return true }
		case first.kind == Object:
			name := first.names[at]
			path += "['" + name + "']"
			picks = func(p *plain, i int) bool { return p.kind == Object && p.names[i] == name }
		default:
			start, end = at, at+1+c.IntN(2)*c.IntN(20)
			picks = func(p *plain, i int) bool { return p.kind == Array && i >= start && i < end }
			if end == at+1 {
				path += fmt.Sprintf("[%d]", at)
			} else {
				path += fmt.Sprintf("[%d:%d]", start, end)
			}
		}
		var next []spot
		for _, s := range spots {
			for i, kid := range s.value.kids {
				if picks(s.value, i) {
					next = append(next, spot{s.value, kid})
				}
			}
		}
		spots = next
	}
	return path, spots
}

func (d *Doc) Writable() *Doc { return d }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// change makes the same random change at the editor's match and in the model.
func (c chooser) change(e *Editor, s spot) error {
	p, arg := s.value, c.value(3)
	v, n := must(Parse([]byte(arg.String()))), len(s.value.kids)
	switch choice := c.IntN(20); {
	case choice < 4 && s.parent != nil:
		s.parent.remove(slices.Index(s.parent.kids, p))
		return e.Remove()
	case choice < 16 && p.kind == Array:
		at := min(n, c.IntN(2*n+1))
		p.kids = slices.Insert(p.kids, at, arg, arg.clone())
		return e.Insert(at, []Value{v, v}, e.budget.ShapeOf(v, v))
	case choice < 19 && p.kind == Array:
		from := c.IntN(n + 1)
		to := from + c.IntN(n-from+1)
		p.kids = slices.Delete(p.kids, from, to)
		keep := len(p.kids) - c.IntN(len(p.kids)/2+1)
		p.kids = p.kids[:keep]
		return e.Cut(from, to, keep)
	case choice < 19 && p.kind == Object:
		patch := &plain{kind: Object, names: []string{c.name()}, kids: []*plain{arg}}
		v = must(Parse([]byte(patch.String())))
		p.merge(patch)
		return e.Merge(v, e.budget.ShapeOf(v))
	case p.kind == String && arg.kind == String:
		p.text = p.text[:len(p.text)-1] + arg.text[1:]
		_, err := e.AppendString(v)
		return err
	}
	*p = *arg
	return e.Replace(v, e.budget.ShapeOf(v))
}

// checkValue checks invariant J1 of doc.go for v and its children, and the cached sizes and size limits of their tree
// nodes.
func checkValue(t *testing.T, v Value) {
	content := 0
	for name, child := range v.children {
		checkValue(t, child)
		content += len(name) + child.Size()
	}
	if v.IsContainer() && (v.Size() != containerSize(content) || (v.t != nil) != (content > packedMax)) {
		t.Fatalf("content of %d bytes, size %d, tree %v", content, v.Size(), v.t != nil)
	}
	if v.t != nil {
		checkNode(t, v.t.root)
	}
}

func checkNode(t *testing.T, n *node) {
	sums := node{kids: n.kids}
	sums.recount()
	if n.count == 0 || len(n.kids) > kidsMax || n.kids != nil && (sums.count != n.count || sums.size != n.size) {
		t.Fatalf("a node with %d children counts %d entries of %d bytes", len(n.kids), n.count, n.size)
	}
	for _, kid := range n.kids {
		checkNode(t, kid)
	}
}

// Random edits must have the same results as in the reference model, and clones must keep their contents. A document
// that is parsed again from its text, as after a restore, must have the same size and need the same number of steps.
func TestEditsFollowTheModel(t *testing.T) {
	for seed := range tier.Sample[uint64](2, 12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			smallTrees(t, 32<<(seed%4), 3+int(seed%3))
			c := chooser{rand.New(rand.NewPCG(seed, 0))}
			model := c.value(6)
			doc := NewDoc(must(Parse([]byte(model.String()))))
			clone, cloned := doc.Clone(), model.String()
			for round := range 150 {
				restored, twin, state := NewDoc(must(Parse([]byte(model.String())))), model.clone(), c.Uint64()
				steps := editBoth(t, &doc, model, state)
				if other := editBoth(t, &restored, twin, state); other != steps ||
					restored.Value().Memory() != doc.Value().Memory() {
					t.Fatalf("round %d: %d steps, and after a snapshot %d", round, steps, other)
				}
				if got := string(clone.Value().AppendText(nil)); got != cloned {
					t.Fatalf("round %d has changed a clone\n got %s\nwant %s", round, got, cloned)
				}
				if doc.Value().Size() > 8<<10 {
					model = c.value(6)
					doc = NewDoc(must(Parse([]byte(model.String()))))
				}
				if c.IntN(20) == 0 {
					clone, cloned = doc.Clone(), model.String()
					if c.IntN(2) == 0 {
						clone, doc = doc, clone
					}
				}
			}
		})
	}
}

// editBoth makes the same edit at a random path in a document and in its model, and returns the steps that the edit
// cost.
func editBoth(t *testing.T, doc *Doc, model *plain, seed uint64) int {
	c := chooser{rand.New(rand.NewPCG(seed, 1))}
	path, spots := c.path(model)
	var f Finder
	var e Editor
	budget := Budget{Limit: stepsMax}
	err := f.Locate(must(ParsePath([]byte(path))), doc.Value(), &budget)
	if err != nil || len(f.Matches) != len(spots) {
		t.Fatalf("%s has %d matches, want %d: %v", path, len(f.Matches), len(spots), err)
	}
	if len(spots) > 1 {
		*doc = doc.Clone()
	}
	e.Begin(doc, &f)
	for _, i := range f.InnerFirst(nil) {
		if v, ok := e.Seek(f.Matches[i]); !ok || string(v.AppendText(nil)) != spots[i].value.String() {
			t.Fatalf("match %d of %s is not %s", i, path, spots[i].value)
		}
		if err := c.change(&e, spots[i]); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := string(doc.Value().AppendText(nil)), model.String(); got != want {
		t.Fatalf("after a change at %s\n got %s\nwant %s", path, got, want)
	}
	checkValue(t, doc.Value())
	return budget.Spent
}
