package commands

import (
	"go/parser"
	"go/token"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/core"
)

// Each exported field or method of Call is available to every command family, so the package comment must list it.
func TestBoundaryIsDocumented(t *testing.T) {
	f, err := parser.ParseFile(token.NewFileSet(), "doc.go", nil, parser.ParseComments|parser.PackageClauseOnly)
	if err != nil {
		t.Fatal(err)
	}
	words := strings.Fields(strings.ReplaceAll(f.Doc.Text(), ",", " "))
	call := reflect.TypeFor[*core.Call]()
	for method := range call.Methods() {
		_, ofReply := reflect.TypeFor[core.Reply]().MethodByName(method.Name)
		if !ofReply && !slices.Contains(words, method.Name) {
			t.Errorf("doc.go does not list the method Call.%s", method.Name)
		}
	}
	for field := range call.Elem().Fields() {
		if field.IsExported() && !slices.Contains(words, field.Name) {
			t.Errorf("doc.go does not list the field Call.%s", field.Name)
		}
	}
}
