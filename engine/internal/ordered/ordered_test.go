package ordered

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func randomKey(r *rand.Rand) string { return fmt.Sprintf("%b", 1+r.IntN(1<<r.IntN(8)))[1:] }

func TestMapsEqualAModel(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	versions, models := []Map{{}}, []map[string]any{{}}
	for range 1000 {
		m, model, key := versions[len(versions)-1], maps.Clone(models[len(models)-1]), randomKey(r)
		if r.IntN(3) == 0 {
			m = m.With(key, nil)
			delete(model, key)
		} else {
			model[key] = r.IntN(3)
			m = m.With(key, model[key])
		}
		versions, models = append(versions, m), append(models, model)
		var keys []string
		m.Ascend(key, func(k string, _ any) bool { keys = append(keys, k); return true })
		want := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(k string) bool { return k < key })
		if !slices.Equal(keys, want) || m.Len() != len(model) || m.Get(key) != model[key] {
			t.Fatalf("from %q: got %q, want %q", key, keys, want)
		}
		old := r.IntN(len(versions))
		patched := maps.Clone(models[old])
		Diff(versions[old], m, func(k string, before, after any) {
			if before == after || patched[k] != before {
				t.Fatalf("%q has not changed from %v to %v", k, before, after)
			}
			patched[k] = after
			if after == nil {
				delete(patched, k)
			}
		})
		if !maps.Equal(patched, model) {
			t.Fatalf("the differences give %v, not %v", patched, model)
		}
	}
}

func TestGroupsFindAllPrefixes(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	var g Groups
	model := map[string]bool{}
	for range 1000 {
		key, text := randomKey(r), randomKey(r)
		if model[key] = r.IntN(3) == 0; model[key] {
			g = g.With(key, key, true)
		} else {
			g = g.With(key, key, nil)
		}
		var got, want []string
		g.Prefixes([]byte(text), func(name string, _ any) bool { got = append(got, name); return true })
		for key, has := range model {
			if has && strings.HasPrefix(text, key) {
				want = append(want, key)
			}
		}
		slices.Sort(want)
		slices.Reverse(got)
		if !slices.Equal(got, want) {
			t.Fatalf("%q: got %q, want %q", text, got, want)
		}
	}
}
