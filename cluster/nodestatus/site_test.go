package nodestatus

import (
	"strings"
	"testing"
)

func TestParseSite(t *testing.T) {
	for name, want := range map[string]string{
		"Main": "main", "us-west_2.a": "us-west_2.a", "": "", "a b": "", "../a": "", "-a": "", "a,b": "", "west\n": "",
		"wést": "", strings.Repeat("a", 64): "",
	} {
		if got, err := ParseSite(name); got != want || (err != nil) != (want == "") {
			t.Errorf("ParseSite(%q) = %q, %v, want %q", name, got, err, want)
		}
	}
}
