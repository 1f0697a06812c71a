//go:build integration

package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// components has the components of each package. A component is a struct whose fields only its own methods and its
// constructor assign, so that a reader finds all changes of the state in one file.
var components = map[string]componentSet{
	"cluster": {
		names: []string{
			// The components of a group.
			"backpressure", "backups", "catchUp", "checkpoints", "election", "fragments", "frozenViews", "gaps",
			"lateEntries", "levelRaise", "logMatch", "placeholders", "proposals", "reads", "reconciler", "replayCost",
			"singleNodePath", "snapshotLoader", "snapshotReceiver", "snapshotSender", "snapshots", "stateCheck",
			"transfer",
			// The components of a Node.
			"ArchiveTracker", "bootstrapper", "broadcasts", "clocks", "epochs", "fastBootstrap", "forcedRecovery",
			"joinCheck", "keyring", "leadership", "lossDetector", "memberLog", "outbox", "problemLog", "replicas",
			"roster", "stopPermission", "store",
			// The components of a peer.
			"highWaterMarks", "networkReport", "peerBroadcasts", "peerClock", "peerDelay", "peerDial", "peerDisk",
			"peerFitness", "peerLog", "peerNews", "peerPresence", "peerRecovery", "problem",
		},
		constructors: []string{"group.connectComponents", "newNode"},
	},
	"cluster/node/internal/replicaof": {names: []string{"linkFailures"}},
	"resp": {
		names:        []string{"forwarder", "pipelineEffects", "replicaStream"},
		constructors: []string{"Server.newConn"},
	},
}

// componentSet lists the components of one package.
type componentSet struct {
	names []string
	// constructors are the functions, such as "parent.connect", that initialize several components. In addition, the
	// function newThing counts as a constructor of the type thing.
	constructors []string
}

func TestOnlyAComponentAssignsItsFields(t *testing.T) {
	var patterns []string
	for dir := range components {
		patterns = append(patterns, "./"+dir)
	}
	fset, packages := typedPackages(t, patterns...)
	for _, p := range packages {
		set := components[p.dir]
		for _, name := range set.missing(p) {
			t.Errorf("%s has no %s: correct the table components", p.dir, name)
		}
		for _, w := range set.foreignWrites(p) {
			t.Errorf("%s changes the component %s from outside: give the component a method for this event",
				fset.Position(w.at), w.component)
		}
	}
}

// missing returns the listed components and constructors that the package does not declare.
func (s componentSet) missing(p typedPackage) (names []string) {
	for _, name := range s.names {
		if object, ok := p.Scope().Lookup(name).(*types.TypeName); !ok || object.IsAlias() || !isStruct(object.Type()) {
			names = append(names, "struct "+name)
		}
	}
	declared := map[string]bool{}
	for _, f := range p.sources {
		for _, d := range f.Decls {
			declared[declarationName(d)] = true
		}
	}
	for _, name := range s.constructors {
		if !declared[name] {
			names = append(names, "function "+name)
		}
	}
	return names
}

func isStruct(t types.Type) bool {
	_, ok := t.Underlying().(*types.Struct)
	return ok
}

// foreignWrite is a place at which code outside a component changes the component.
type foreignWrite struct {
	at        token.Pos
	component string
}

// foreignWrites returns the places at which the package changes a component outside its methods and constructors. The
// search does not follow a map, a slice or a pointer that was first copied from a field to a variable.
func (s componentSet) foreignWrites(p typedPackage) (writes []foreignWrite) {
	for _, f := range p.sources {
		for _, d := range f.Decls {
			for n := range ast.Preorder(d) {
				for _, t := range changedTypes(n, p.info) {
					named, isNamed := types.Unalias(t).(*types.Named)
					if !isNamed || named.Obj().Pkg() != p.Package {
						continue
					}
					if name := named.Obj().Name(); slices.Contains(s.names, name) && !s.belongsTo(d, name) {
						writes = append(writes, foreignWrite{n.Pos(), name})
					}
				}
			}
		}
	}
	return writes
}

// belongsTo reports whether a declaration is a method or a constructor of the component.
func (s componentSet) belongsTo(d ast.Decl, component string) bool {
	name := declarationName(d)
	return strings.HasPrefix(name, component+".") || strings.EqualFold(name, "new"+component) ||
		slices.Contains(s.constructors, name)
}

// changedTypes returns the types of the values that a statement or an expression overwrites, and of the structs in
// which it changes a field. The address of a field counts as a change, because the address allows any change.
func changedTypes(n ast.Node, info *types.Info) (changed []types.Type) {
	assign := func(target ast.Expr) {
		if target == nil {
			return
		}
		changed = append(changed, holders(target, info)...)
		if _, isVariable := target.(*ast.Ident); !isVariable {
			changed = append(changed, withParts(info.TypeOf(target))...)
		}
	}
	switch n := n.(type) {
	case *ast.AssignStmt:
		for _, left := range n.Lhs {
			assign(left)
		}
	case *ast.IncDecStmt:
		assign(n.X)
	case *ast.RangeStmt:
		assign(n.Key)
		assign(n.Value)
	case *ast.UnaryExpr:
		if n.Op == token.AND {
			return holders(n.X, info)
		}
	case *ast.CallExpr:
		if info.Types[n.Fun].IsBuiltin() && slices.Contains([]string{"delete", "clear", "copy"}, types.ExprString(n.Fun)) {
			return holders(n.Args[0], info)
		}
	case *ast.SelectorExpr:
		if takesAddress(info.Selections[n]) {
			return holders(n.X, info)
		}
	}
	return changed
}

// takesAddress reports whether a selection is a method with a pointer receiver, of a value that is not a pointer.
func takesAddress(s *types.Selection) bool {
	if s == nil || s.Kind() != types.MethodVal {
		return false
	}
	_, wantsPointer := s.Obj().(*types.Func).Signature().Recv().Type().(*types.Pointer)
	_, isPointer := s.Recv().Underlying().(*types.Pointer)
	return wantsPointer && !isPointer
}

// holders returns the types of the structs whose fields an expression selects. For a.b[i].c, these are the types of
// a.b[i] and of a.
func holders(e ast.Expr, info *types.Info) (structs []types.Type) {
	switch e := e.(type) {
	case *ast.ParenExpr:
		return holders(e.X, info)
	case *ast.StarExpr:
		return holders(e.X, info)
	case *ast.IndexExpr:
		return holders(e.X, info)
	case *ast.SliceExpr:
		return holders(e.X, info)
	case *ast.SelectorExpr:
		selection := info.Selections[e]
		if selection == nil || selection.Kind() != types.FieldVal {
			return nil
		}
		t := selection.Recv()
		for _, i := range selection.Index() { // The path has several steps for a field of an embedded struct.
			if pointer, ok := t.Underlying().(*types.Pointer); ok {
				t = pointer.Elem()
			}
			structs = append(structs, t)
			t = t.Underlying().(*types.Struct).Field(i).Type()
		}
		return append(structs, holders(e.X, info)...)
	}
	return nil
}

// withParts returns t and, recursively, the types of all values that t contains by value.
func withParts(t types.Type) []types.Type {
	all := []types.Type{t}
	switch t := t.Underlying().(type) {
	case *types.Struct:
		for field := range t.Fields() {
			all = append(all, withParts(field.Type())...)
		}
	case *types.Array:
		all = append(all, withParts(t.Elem())...)
	}
	return all
}

// componentSample is the source of a sample package, in which each line that the lint must report is marked.
const componentSample = `package sample

type counter struct{ n int }

func (c *counter) add()     { c.n++ }
func (c counter) peek() int { return c.n }

type part struct {
	n      int
	list   []int
	byName map[string]int
	inner  counter
	shared *counter
}

func newPart() *part {
	p := &part{}
	p.n = 1
	return p
}

func (p *part) reset() {
	*p = part{}
	p.inner.n++
	func() { clear(p.byName) }()
}

type other struct{ parent *parent }

func (o *other) meddle() {
	o.parent.part.n = 1 // reported
}

type parent struct {
	part     part
	optional *part
	n        int
}

type wrapper struct{ *part }

func (p *parent) connect() { p.part = part{n: 1} }

func (p *parent) allowed() {
	p.n = p.part.n + p.part.list[0] + p.part.inner.peek()
	p.part.reset()
	p.optional = newPart()
	p.optional = &p.part
	copy(make([]int, 1), p.part.list)
}

func (p *parent) forbidden(w wrapper) {
	p.part.n = 1                       // reported
	p.n, p.part.n = 1, 2               // reported
	p.part.n += 2                      // reported
	p.part.n++                         // reported
	(p.optional.n)--                   // reported
	p.part.list[0] = 1                 // reported
	p.part.byName["a"]++               // reported
	delete(p.part.byName, "a")         // reported
	clear(p.part.list)                 // reported
	copy(p.part.list[1:], p.part.list) // reported
	p.part.inner.n = 1                 // reported
	p.part.shared.n = 1                // reported
	*p.part.shared = counter{}         // reported
	_ = &p.part.n                      // reported
	_ = &p.part.list[0]                // reported
	p.part.inner.add()                 // reported
	p.part = part{}                    // reported
	*p.optional = part{}               // reported
	*p = parent{}                      // reported
	w.n = 1                            // reported
	for p.part.n = range 3 {           // reported
	}
	alias := &p.part
	alias.n = 1 // reported
}

var _ = func(p *part) { p.n = 1 } // reported
`

func TestComponentLintFindsEachKindOfAssignment(t *testing.T) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "sample.go", componentSample, 0)
	if err != nil {
		t.Fatal(err)
	}
	p := checkTypes(t, types.Config{}, fset, "sample", []*ast.File{file})
	set := componentSet{names: []string{"part"}, constructors: []string{"parent.connect"}}
	reported := map[int]bool{}
	for _, w := range set.foreignWrites(p) {
		reported[fset.Position(w.at).Line] = true
	}
	for i, line := range strings.Split(componentSample, "\n") {
		if want := strings.HasSuffix(line, "// reported"); reported[i+1] != want {
			t.Errorf("%q: reported is %v, want %v", line, reported[i+1], want)
		}
	}

	if names := set.missing(p); names != nil {
		t.Errorf("%q count as missing", names)
	}
	outdated := componentSet{names: []string{"part", "renamed", "newPart"}, constructors: []string{"parent.start"}}
	want := []string{"struct renamed", "struct newPart", "function parent.start"}
	if names := outdated.missing(p); !slices.Equal(names, want) {
		t.Errorf("%q count as missing, want %q", names, want)
	}
}
