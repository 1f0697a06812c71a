package infotext

import (
	"bytes"
	"testing"
)

func TestPatternsMatchLiteralsAndGlobsInAnyCase(t *testing.T) {
	for args, want := range map[string]bool{
		"PORT": true, "por": false, "bind port": true, "P*": true, "p?rt": true, "[o-q]ort": true, `p\ort`: true,
		"q*": false,
	} {
		if got := NewPatterns(bytes.Fields([]byte(args))).Match("port"); got != want {
			t.Errorf("%s matches port: %v, want %v", args, got, want)
		}
	}
}
