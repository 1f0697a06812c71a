package config

import (
	"strings"
	"testing"
)

func TestConfigurationOnStandardInput(t *testing.T) {
	original := readInput
	t.Cleanup(func() { readInput = original })
	text := "port 7000\nrequirepass sesame\n"
	readInput = func() ([]byte, error) { return []byte(text), nil }

	for _, args := range []string{"- --port 7001", "redis-server - --port 7001"} {
		c, err := Load(strings.Fields(args), nil)
		if err == nil {
			c, err = c.LoadAgain()
		}
		if err != nil {
			t.Fatal(err)
		}
		if c.Str(Requirepass) != "sesame" || c.Int(Port) != 7001 || string(c.Input()) != text {
			t.Errorf("%s: got password %q, port %d and input %q", args, c.Str(Requirepass), c.Int(Port), c.Input())
		}
		if got := c.Str(Save); got != defaultSave {
			t.Errorf("%s: save is %q, want the save points of a file", args, got)
		}
		if err := c.Rewrite(); err == nil || !strings.Contains(err.Error(), "without a config file") {
			t.Errorf("%s: the rewrite returned %v", args, err)
		}
	}

	for input, want := range map[string]string{"": "is empty", "\n": "is empty", "\nport x": "standard input:2"} {
		text = input
		if _, err := Load([]string{"-"}, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", input, err, want)
		}
	}
}
