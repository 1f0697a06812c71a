package compatibility

import (
	"go/types"
	"slices"
	"strings"
)

// directoryOf returns the directory of a package of this module. isOwn is false for other packages.
func directoryOf(pkg *types.Package) (dir string, isOwn bool) {
	if pkg == nil {
		return "", false
	}
	return strings.CutPrefix(pkg.Path(), modulePath+"/")
}

// nameWalk traverses types to collect the exported names that other modules can use.
type nameWalk struct {
	names  map[string]types.Object  // by "directory Name" or "directory Type.Member"
	listed map[*types.TypeName]bool // the types whose members are in names
	queue  []types.Type             // types that are reachable, and have not been examined yet
}

// reachableNames returns the exported names of the public packages, including the fields and methods of their types. A
// type's members are listed under each public alias of the type, so that the list does not change when the type moves.
// A type that has no public name, but is exposed as a result or a field, is listed under the name of its definition.
func (v *version) reachableNames() map[string]types.Object {
	w := nameWalk{names: map[string]types.Object{}, listed: map[*types.TypeName]bool{}}
	for _, path := range v.public {
		dir, _ := directoryOf(v.packages[path])
		scope := v.packages[path].Scope()
		for _, name := range scope.Names() {
			object := scope.Lookup(name)
			if !object.Exported() {
				continue
			}
			w.add(dir+" "+name, object)
			if _, isType := object.(*types.TypeName); isType {
				w.addMembers(dir+" "+name, types.Unalias(object.Type()))
			}
		}
	}
	for i := 0; i < len(w.queue); i++ {
		w.follow(w.queue[i])
	}
	return w.names
}

func (w *nameWalk) add(name string, object types.Object) {
	w.names[name] = origin(object)
	w.queue = append(w.queue, object.Type())
}

// origin returns the generic declaration of a field or method, because each instantiation of a generic type has its own
// copy.
func origin(object types.Object) types.Object {
	switch object := object.(type) {
	case *types.Func:
		return object.Origin()
	case *types.Var:
		return object.Origin()
	}
	return object
}

// addMembers adds the exported fields and methods of a type, including promoted ones. Members that another module
// declares are left out, because they vary with the version of Go.
func (w *nameWalk) addMembers(owner string, typ types.Type) {
	if named, ok := typ.(*types.Named); ok {
		w.listed[named.Obj()] = true
	}
	members := fieldsOf(typ, map[types.Type]bool{})
	for _, receiver := range []types.Type{typ, types.NewPointer(typ)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			members = append(members, method.Obj())
		}
	}
	for _, member := range members {
		if _, isOwn := directoryOf(member.Pkg()); isOwn && member.Exported() {
			w.add(owner+"."+member.Name(), member)
		}
	}
	if _, isStruct := typ.Underlying().(*types.Struct); !isStruct {
		w.queue = append(w.queue, typ.Underlying())
	}
}

// fieldsOf returns the fields of a struct, after those of the structs that it embeds.
func fieldsOf(typ types.Type, seen map[types.Type]bool) (fields []types.Object) {
	if pointer, ok := typ.Underlying().(*types.Pointer); ok {
		typ = pointer.Elem()
	}
	structure, ok := typ.Underlying().(*types.Struct)
	if !ok || seen[typ] {
		return nil
	}
	seen[typ] = true
	for field := range structure.Fields() {
		if field.Embedded() {
			fields = append(fieldsOf(field.Type(), seen), fields...)
		}
		fields = append(fields, field)
	}
	return fields
}

// follow queues the types that a program can reach through a value of type typ, such as element and field types.
func (w *nameWalk) follow(typ types.Type) {
	switch typ := types.Unalias(typ).(type) {
	case *types.Named:
		w.queue = slices.AppendSeq(w.queue, typ.TypeArgs().Types())
		if dir, isOwn := directoryOf(typ.Obj().Pkg()); isOwn && !w.listed[typ.Obj()] {
			w.addMembers(dir+" "+typ.Obj().Name(), typ.Origin())
		}
	case *types.Map:
		w.queue = append(w.queue, typ.Key(), typ.Elem())
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		w.queue = append(w.queue, typ.Elem())
	case *types.Signature:
		for _, variables := range []*types.Tuple{typ.Params(), typ.Results()} {
			for variable := range variables.Variables() {
				w.queue = append(w.queue, variable.Type())
			}
		}
	case *types.Struct:
		for field := range typ.Fields() {
			if field.Exported() {
				w.queue = append(w.queue, field.Type())
			}
		}
	}
}
