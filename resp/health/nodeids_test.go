package health

import (
	"encoding/json"
	"testing"
)

func TestStepInJSON(t *testing.T) {
	for want, step := range map[string]Step{
		`{"text":"","command":"","action":""}`:                   {},
		`{"text":"","command":"","action":"","nodes":["a","b"]}`: {Nodes: joinIDs([]string{"a", "b"})},
	} {
		text, err := json.Marshal(step)
		if err != nil || string(text) != want {
			t.Errorf("got %s, %v; want %s", text, err, want)
		}
		var decoded Step
		if err := json.Unmarshal(text, &decoded); err != nil || decoded != step {
			t.Errorf("%s is decoded as %v, %v", text, decoded, err)
		}
	}
}
