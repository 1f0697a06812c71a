package cluster

import (
	"reflect"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// A component without its group would fail only when it is used, which may be in a restore.
func TestComponentsOfAGroupAreConnected(t *testing.T) {
	g := NewReplay(&register{}, wal.End{}).g
	checked := 0
	for component, c := range reflect.ValueOf(g).Elem().Fields() {
		if c.Kind() != reflect.Struct || !c.FieldByName("g").IsValid() {
			continue
		}
		checked++
		if c.FieldByName("g").Pointer() != reflect.ValueOf(g).Pointer() {
			t.Errorf("%s is not connected", component.Name)
		}
	}
	if checked == 0 {
		t.Error("no component was checked")
	}
}
