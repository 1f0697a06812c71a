package lint

import (
	"go/ast"
	"path/filepath"
	"strings"
	"testing"
)

// When the disk stalls, the event loop continues on another goroutine, and the old goroutine exits later from inside
// cluster.Config.Inline (cluster/node/loop_takeover.go). A deferred call on its stack would then run concurrently with
// the new loop. The test follows the callers of Inline by name up to the loop, so it does not see function values.
func TestNoDeferOnTheStackOfADiskCall(t *testing.T) {
	fset, files := goFiles(t)
	callers := map[string][]*ast.FuncDecl{} // The key is the caller's directory and the callee's name.
	for path, f := range files {
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && !strings.HasSuffix(path, "_test.go") {
				for _, name := range calledNames(fn) {
					key := filepath.ToSlash(filepath.Dir(path)) + " " + name
					callers[key] = append(callers[key], fn)
				}
			}
		}
	}
	stacks := []struct{ dir, from, to string }{{"cluster", "Inline", "Turn"}, {"cluster/node", "Turn", "loop"}}
	for _, stack := range stacks {
		seen := map[string]bool{}
		for names := []string{stack.from}; len(names) > 0; names = names[1:] {
			if seen[names[0]] {
				continue
			}
			seen[names[0]] = true
			if names[0] == stack.to {
				continue
			}
			for _, fn := range callers[stack.dir+" "+names[0]] {
				names = append(names, fn.Name.Name)
				for n := range ast.Preorder(fn) {
					if _, ok := n.(*ast.DeferStmt); ok {
						t.Errorf("%s: %s defers a call, and can be on the stack when the loop is taken over",
							fset.Position(n.Pos()), fn.Name.Name)
					}
				}
			}
		}
		if !seen[stack.to] {
			t.Errorf("%s: no calls lead from %s to %s, so this test is out of date", stack.dir, stack.to, stack.from)
		}
	}
}

// calledNames returns the names of the functions and methods that a function calls.
func calledNames(fn *ast.FuncDecl) (names []string) {
	for n := range ast.Preorder(fn) {
		if call, ok := n.(*ast.CallExpr); ok {
			switch callee := call.Fun.(type) {
			case *ast.Ident:
				names = append(names, callee.Name)
			case *ast.SelectorExpr:
				names = append(names, callee.Sel.Name)
			}
		}
	}
	return names
}
