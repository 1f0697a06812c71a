package cluster

import (
	"reflect"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// Each component of a group needs its pointer back to the group. A missing pointer would fail only when the component
// is used, which may be as late as a restore from a backup.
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
