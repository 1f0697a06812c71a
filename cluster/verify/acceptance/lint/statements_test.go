package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// TestFirstClauseComputesTheCondition rejects statements such as `if v.forget(); v.giveUp != nil`. A reader skips the
// first clause of an if, and therefore misses an effect that has nothing to do with the condition.
func TestFirstClauseComputesTheCondition(t *testing.T) {
	fset, files := goFiles(t)
	for _, f := range files {
		if ast.IsGenerated(f) {
			continue
		}
		for n := range ast.Preorder(f) {
			s, isIf := n.(*ast.IfStmt)
			if isIf && s.Init != nil && !computes(s.Init, s.Cond) {
				t.Errorf("%s: the condition does not test the first clause: give that clause its own line",
					fset.Position(s.Pos()))
			}
		}
	}
}

// computes reports whether a statement assigns a value that the condition reads.
func computes(s ast.Stmt, condition ast.Expr) bool {
	assignment, ok := s.(*ast.AssignStmt)
	if !ok || assignment.Tok != token.DEFINE && assignment.Tok != token.ASSIGN {
		return false
	}
	return slices.ContainsFunc(assignment.Lhs, func(target ast.Expr) bool { return reads(condition, target) })
}

func reads(condition, value ast.Expr) bool {
	text := types.ExprString(value)
	for n := range ast.Preorder(condition) {
		if e, ok := n.(ast.Expr); ok && types.ExprString(e) == text {
			return true
		}
	}
	return false
}
