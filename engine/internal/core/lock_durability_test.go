package core

import "testing"

// A change of users or settings must be fsynced before it takes effect. A batch of level 1 has no flag to request that.
func TestSharedChangesAreSynced(t *testing.T) {
	for name, add := range map[string]func(b *BatchWriter){
		"a user":   func(b *BatchWriter) { b.SetUser("ann", nil, []string{"off"}) },
		"settings": func(b *BatchWriter) { b.SetSettings(map[string]string{"once-window": "10 1000"}) },
		"nothing":  (*BatchWriter).Sync,
	} {
		var b BatchWriter
		add(&b)
		if !MustSync(b.Bytes()) {
			t.Errorf("%s: not synced", name)
		}
		e := New(DefaultOptions())
		if err := e.Apply(Entry{Index: 1, UnixMs: 1, Data: b.Bytes()}, NoClients); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		b.SetLevel(2)
		if !MustSync(b.Bytes()) || b.Bytes()[0]&^flagSync != 2 {
			t.Errorf("%s: at level 2 it begins with %x", name, b.Bytes()[0])
		}
		b.SetLevel(1)
		if b.Bytes()[0] != 1 {
			t.Errorf("%s: at level 1 it begins with %x", name, b.Bytes()[0])
		}
	}
}
