package lua

import (
	"slices"
	"testing"
)

// A table that is built by a fast path must have the same layout and cost as one that a script fills element by
// element. Otherwise the order of pairs, and the point at which a script is aborted, would differ between versions.
func TestFastPathsBuildTheSameTables(t *testing.T) {
	same := func(what string, quick, usual func(vm *VM) *Table) {
		t.Helper()
		a, b := New(), New()
		a.reset()
		b.reset()
		got, want := quick(a), usual(b)
		if a.steps != b.steps || a.bytes != b.bytes || got.id != want.id || got.lastFree != want.lastFree ||
			!slices.Equal(got.array, want.array) || !slices.Equal(got.nodes, want.nodes) {
			t.Errorf("%s leaves %d steps and %d bytes, want %d and %d\n got %v %v\nwant %v %v",
				what, a.steps, a.bytes, b.steps, b.bytes, got.array, got.nodes, want.array, want.nodes)
		}
	}
	var list [][]byte
	for n := range 70 {
		same("a list", func(vm *VM) *Table { return vm.bytesTable(list) }, func(vm *VM) *Table {
			t := vm.newTable(0, 0)
			for i, b := range list {
				t.setInt(i+1, vm.text(string(b)))
			}
			return t
		})
		list = append(list, make([]byte, 3*n))
	}
	same("a status", func(vm *VM) *Table { return (&Answer{vm: vm}).field("ok", "OK") }, func(vm *VM) *Table {
		t := vm.newTable(0, 1)
		t.setStr("ok", "OK")
		return t
	})
}
