//go:build integration

package compatibility

import (
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
)

// incompatibilities returns the API changes that can break a program, as "directory: name: change". It modifies the
// packages of today, so the caller must not use today again.
//
// apidiff treats a type that has moved to another package as a different type, even if an alias remains, and does not
// compare its members. This function therefore compares such a type in its new package, and drops messages in which
// only the type's name differs.
func incompatibilities(old, today *version) (found []string) {
	compare := func(before, after *types.Package, concerns func(name string) bool) {
		for _, change := range apidiff.Changes(before, after).Changes {
			// apidiff may pair a type of another package with a local type of the same name. Each public package has
			// its own comparison, so such messages add nothing.
			isForeign := slices.ContainsFunc(old.public, func(path string) bool {
				return path != before.Path() && strings.HasPrefix(change.Message, path+".")
			})
			if !change.Compatible && !isForeign && concerns(subject.FindString(change.Message)) &&
				!today.isOnlyRenamed(change.Message, before.Path(), after.Path()) {
				found = append(found, strings.TrimPrefix(before.Path(), modulePath+"/")+": "+change.Message)
			}
		}
	}
	var kept []string
	for _, path := range old.public {
		if !slices.Contains(today.public, path) {
			found = append(found, strings.TrimPrefix(path, modulePath+"/")+": removed")
			continue
		}
		kept = append(kept, path)
		compare(old.packages[path], today.packages[path], func(string) bool { return true })
		found = append(found, changedConstants(old.packages[path], today.packages[path])...)
	}
	for _, path := range kept {
		before := old.packages[path]
		for home, names := range today.movedTypes(before) {
			for _, name := range names {
				home.Scope().Insert(types.NewTypeName(token.NoPos, home, name, today.definition(path, name)))
			}
			compare(before, home, func(name string) bool {
				return !token.IsExported(name) ||
					slices.Contains(names, name)
			})
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// changedConstants returns the constants whose value has changed. apidiff misses such a change if the constant's type
// has moved to another package.
func changedConstants(before, after *types.Package) (found []string) {
	for _, name := range before.Scope().Names() {
		old, wasConstant := before.Scope().Lookup(name).(*types.Const)
		now, isConstant := after.Scope().Lookup(name).(*types.Const)
		if wasConstant && isConstant && old.Exported() && old.Val().ExactString() != now.Val().ExactString() {
			found = append(found, strings.TrimPrefix(before.Path(), modulePath+"/")+": "+name+": value changed")
		}
	}
	return found
}

var (
	subject    = regexp.MustCompile(`\w+`) // matches the first name in a message of apidiff
	typeChange = regexp.MustCompile(`: changed from (.*) to (.*)$`)
	typeName   = regexp.MustCompile(`(?:(` + regexp.QuoteMeta(modulePath) + `[\w/]*)\.)?(\w[\w./]*)`)
)

// definition returns the named type that name refers to in the package at path, after resolving aliases, or nil.
func (v *version) definition(path, name string) *types.Named {
	if pkg := v.packages[path]; pkg != nil {
		if object, ok := pkg.Scope().Lookup(name).(*types.TypeName); ok {
			named, _ := types.Unalias(object.Type()).(*types.Named)
			return named
		}
	}
	return nil
}

// movedTypes returns the exported types of the old package before that have become aliases in v, grouped by the package
// that now defines them.
func (v *version) movedTypes(before *types.Package) map[*types.Package][]string {
	moved := map[*types.Package][]string{}
	for _, name := range before.Scope().Names() {
		old, isType := before.Scope().Lookup(name).(*types.TypeName)
		named := v.definition(before.Path(), name)
		if isType && old.Exported() && !old.IsAlias() && named != nil && named.Obj().Pkg().Path() != before.Path() {
			moved[named.Obj().Pkg()] = append(moved[named.Obj().Pkg()], name)
		}
	}
	return moved
}

// isOnlyRenamed reports whether an apidiff message "changed from A to B" names two types that are identical in v.
// Unqualified names in A belong to the package oldPath, and those in B to newPath.
func (v *version) isOnlyRenamed(message, oldPath, newPath string) bool {
	resolve := func(text, path string) string {
		text = strings.ReplaceAll(text, " any]", "]") // An alias lists its type parameters without their constraints.
		return typeName.ReplaceAllStringFunc(text, func(name string) string {
			parts, path := typeName.FindStringSubmatch(name), path
			if parts[1] != "" {
				path = parts[1]
			}
			if named := v.definition(path, parts[2]); named != nil {
				return named.Obj().Pkg().Path() + "." + named.Obj().Name()
			}
			return name
		})
	}
	change := typeChange.FindStringSubmatch(message)
	return change != nil && !strings.Contains(message, ": value changed") &&
		resolve(change[1], oldPath) == resolve(change[2], newPath)
}

func TestTypesMayMoveBehindAnAlias(t *testing.T) {
	const user = `package b; import "/a"; func Use(*a.T, []a.Kind) {}`
	old := loadSources(t, map[string]string{"b": user, "gone": "package gone", "a": `package a
		type T struct{ Kept Kind; Lost int; Changed int }
		type Kind int
		const First, Second Kind = 1, 2
		func New() *T { return nil }
		func Hidden() {}
		func (*T) Keeps(Kind) {}
		func (*T) Loses() {}
		func (*T) Changes(Kind) {}`})
	today := loadSources(t, map[string]string{"b": user, "a": `package a
		import "/a/internal/core"
		type (T = core.T; Kind = core.Class)
		const First, Second = core.First, core.Second
		func New() *T { return nil }`, "a/internal/core": `package core
		type T struct{ Kept Class; Changed string }
		type Class int
		const First, Second Class = 1, 3
		func Hidden() {}
		func (*T) Keeps(Class) {}
		func (*T) Changes(*T) {}`})
	want := []string{
		"a: (*T).Changes: changed from func(Kind) to func(*T)", "a: (*T).Loses: removed", "a: Hidden: removed",
		"a: Second: value changed", "a: T.Changed: changed from int to string", "a: T.Lost: removed", "gone: removed",
	}
	if got := incompatibilities(old, today); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
