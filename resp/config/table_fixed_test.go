package config

import (
	"strings"
	"testing"
)

func TestFixedDirectivesTakeOnlyTheirDefault(t *testing.T) {
	for _, d := range fixedDirectives {
		other := map[Kind]string{Int: "9", String: "other", Words: "yes", Enum: "hostname", Bool: "yes"}[d.Kind]
		if d.Default == "yes" {
			other = "no"
		}
		c, err := Load([]string{"--" + d.Name, other}, nil)
		if err != nil || c.Lookup(d.Name) != d.Default || len(c.remarks) != 1 {
			t.Fatalf("%s %s must start with a warning and the default: %v", d.Name, other, err)
		}
		if d.is(Immutable) {
			continue
		}
		if err := c.Set([]Pair{{d.Name, other}}); err == nil || !strings.Contains(err.Error(), d.Fixed) {
			t.Errorf("CONFIG SET %s %s: %v", d.Name, other, err)
		}
		if err := c.Set([]Pair{{d.Name, d.Default}}); err != nil {
			t.Errorf("CONFIG SET %s to its default: %v", d.Name, err)
		}
	}
}
