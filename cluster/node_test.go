package cluster

import (
	"reflect"
	"testing"
)

// newNode must set every pointer, function and interface through which a component uses other components. A missing one
// would fail only when it is used, which may be as late as a disaster recovery.
func TestComponentsAreConnected(t *testing.T) {
	n := reflect.ValueOf(newNode(Config{})).Elem()
	owned := map[reflect.Type]reflect.Value{}
	for _, v := range n.Fields() {
		if v.Kind() != reflect.Pointer {
			v = v.Addr()
		}
		owned[v.Type()] = v
	}
	for component, c := range n.Fields() {
		if c.Kind() != reflect.Struct || component.Name == "cfg" {
			continue
		}
		for need, v := range c.Fields() {
			want, isOfNode := owned[v.Type()]
			isCalled := v.Kind() == reflect.Func ||
				v.Kind() == reflect.Interface && v.Type() != reflect.TypeFor[error]()
			if isOfNode && v.Pointer() != want.Pointer() || isCalled && v.IsNil() {
				t.Errorf("%s.%s is not connected", component.Name, need.Name)
			}
		}
	}
}
