//go:build integration

package lint

import (
	"go/ast"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const flowPath = modulePath + "/resp/internal/flow"

// onlyIn maps a method to the only files of package resp that may use it.
var onlyIn = map[string][]string{
	// Only gate.go decides whether a request may start.
	"Gate.Check":  {"gate.go"},
	"Gate.IsOpen": {"gate.go"},
	"Gate.Hold":   {"hold.go"},
	// Only interrupt.go handles the events that interrupt requests, and ends those requests.
	"Wait.On":                       {"interrupt.go"},
	"Life.Note":                     {"interrupt.go"},
	"writes.refuseUnproposed":       {"interrupt.go"},
	"blockedCall.interrupt":         {"interrupt.go"},
	"forwardedCall.interrupt":       {"interrupt.go"},
	"blockedCall.recheckPermission": {"interrupt.go"},
}

// connFlags are the only boolean fields that Conn may have. What a request waits for, and how far a connection has
// closed, belong in the state machines of package flow instead.
var connFlags = []string{"inExec", "hasUnparsedInput", "flushQueued", "missedInvalidations", "isMonitor", "redirected",
	"lastWriteIsUncertain"}

// The compiler keeps other packages from assigning the private fields of package flow. This test forbids the other ways
// to change a state: assigning an exported field, overwriting a whole state machine, and adding a boolean to Conn.
func TestOnlyFlowAssignsStatesAndPhases(t *testing.T) {
	fset, packages := typedPackages(t, "./resp")
	resp := packages[0]
	info := resp.info
	used := map[string]bool{}
	for _, f := range resp.sources {
		file := filepath.Base(fset.Position(f.Pos()).Filename)
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.AssignStmt:
				for _, left := range n.Lhs {
					if hasMachine(info.TypeOf(left)) || isStateField(left, info) {
						t.Errorf("%s assigns a state of package flow: call a method instead", fset.Position(n.Pos()))
					}
				}
			case *ast.Ident:
				name := methodName(info.Uses[n])
				used[name] = true
				if onlyIn[name] != nil && !slices.Contains(onlyIn[name], file) {
					t.Errorf("%s uses %s, which belongs to %v", fset.Position(n.Pos()), name, onlyIn[name])
				}
			}
		}
	}
	for name := range onlyIn {
		if !used[name] {
			t.Errorf("package resp does not use %s: correct onlyIn", name)
		}
	}
	for field := range resp.Scope().Lookup("Conn").Type().Underlying().(*types.Struct).Fields() {
		if types.Identical(field.Type(), types.Typ[types.Bool]) && !slices.Contains(connFlags, field.Name()) {
			t.Errorf("Conn has the new flag %s: a reason to wait or to end belongs into package flow", field.Name())
		}
	}
}

// hasMachine reports whether a type is a state machine of a connection or of a request, or a struct that contains one.
func hasMachine(t types.Type) bool {
	if t == nil {
		return false
	}
	if named, ok := types.Unalias(t).(*types.Named); ok && named.Obj().Pkg() != nil &&
		named.Obj().Pkg().Path() == flowPath {
		_, isStruct := named.Underlying().(*types.Struct)
		return isStruct
	}
	fields, isStruct := t.Underlying().(*types.Struct)
	return isStruct && slices.ContainsFunc(slices.Collect(fields.Fields()), func(f *types.Var) bool {
		return hasMachine(f.Type())
	})
}

// isStateField reports whether an expression selects a field of package flow, other than Op, Times and OnWake, which
// callers may set.
func isStateField(e ast.Expr, info *types.Info) bool {
	selector, ok := e.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	field := info.Uses[selector.Sel]
	return field.Pkg().Path() == flowPath && !slices.Contains([]string{"Op", "Times", "OnWake"}, field.Name())
}

// methodName returns "Type.method", or "" for anything but a method.
func methodName(object types.Object) string {
	fn, isFunc := object.(*types.Func)
	if !isFunc || fn.Signature().Recv() == nil {
		return ""
	}
	receiver := types.TypeString(fn.Signature().Recv().Type(), func(*types.Package) string { return "" })
	receiver, _, _ = strings.Cut(strings.TrimPrefix(receiver, "*"), "[")
	return receiver + "." + fn.Name()
}
