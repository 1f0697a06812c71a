package startup

import (
	"crypto/sha256"
	"encoding/base64"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// Version 0.11.1 has recorded the pattern %RW~* as ~*. An upgrade must not apply such a line again.
func TestUpgradeDoesNotEditAUserWithThePatternForAllKeys(t *testing.T) {
	const recorded = "user app on sanitize-payload ~a ~* resetchannels -@all (~* ~b resetchannels -@all)"
	sum := sha256.Sum256([]byte(recorded))
	old := version{Hashes: map[string]string{"user app": base64.RawStdEncoding.EncodeToString(sum[:12])}}

	for rules, wantEdits := range map[string]int{"~a %RW~* (%RW~* ~b)": 0, "~a %R~* (%RW~* ~b)": 1} {
		user, fault := engine.ParseACLUser("user app on "+rules, nil)
		if fault != "" {
			t.Fatal(fault)
		}
		file := File{Lines: userLines([]string{user.Describe()}), HasUsers: true}
		if edits := old.edits(file, users, engine.New(engine.DefaultOptions())); len(edits) != wantEdits {
			t.Errorf("%s: the edits are %q, want %d", rules, edits, wantEdits)
		}
	}
}
