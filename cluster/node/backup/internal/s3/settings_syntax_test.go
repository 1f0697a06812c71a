package s3

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestAWSFilesReadAsInTheAWSCLI(t *testing.T) {
	for text, want := range map[string]awsSection{
		"[profile 'a b']\nregion = r":        {"region": "r"},
		"[profile  \"a b\"] # [c]\nREGION:r": {"region": "r"},
		"[profile a\\ b]\nregion = r":        {"region": "r"},

		"[DEFAULT]\nregion = r\noutput = json\n[profile 'a b']\noutput = text": {"region": "r", "output": "text"},
		"[DEFAULT]\ns3 =\n  url = 1\n[profile 'a b']\ns3 =\n  style = 2":       {"s3": "", "s3.style": "2"},
		"[profile c]\nx = 1\n  --user helen\n[profile 'a b']\n  region = r":    {"region": "r"},

		"[profile 'a b']\n  sts =\n    url = 1\ns3 =\n  url = 2": {"sts": "", "sts.url": "1", "s3": "", "s3.url": "2"},
		"[profile 'a b']\nx = 1\n  y = 2\n# c\n\n  [d]\nz = 3":   {"x": "1\ny = 2\n[d]", "z": "3"},
		"[profile 'a b']\nx = `a\ny = #b;c\nz = d\\\nw = \"\"\"": {"x": "`a", "y": "#b;c", "z": `d\`, "w": `"""`},
		"[profile 'a b']\nx = \"a #b\" # c\ny = 'd'":             {"x": "a #b", "y": "d"},

		"[profile 'a b']\ncredential_process = \"/my login\"":    {"credential_process": `"/my login"`},
		"[profile 'a b']\ncredential_process = x '#1' #2\n -u=3": {"credential_process": "x '#1' #2\n-u=3"},
	} {
		if got, err := parseAWSFile(text, false); err != nil || !maps.Equal(got["profile a b"], want) {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}

	// A heading of the credentials file is the profile's name, without any quoting.
	got, err := parseAWSFile("[bob's  \"store\"]\nregion = r", true)
	want := map[string]awsSection{`profile bob's  "store"`: {"region": "r"}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestCommandsSplitAsInTheAWSCLI(t *testing.T) {
	for text, want := range map[string][]string{
		"":                          nil,
		" a\tb\n--c ":               {"a", "b", "--c"},
		`"/my login" '' --x="a b"c`: {"/my login", "", "--x=a bc"},
		`a\ b "\"\\\$" '\' "'"`:     {"a b", `"\\$`, `\`, "'"},
		`$HOME ~ * #1 ; |`:          {"$HOME", "~", "*", "#1", ";", "|"},
	} {
		if got, err := splitWords(text); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
	for _, text := range []string{`"a`, `a'`, `a\`, `"a\"`} {
		if got, err := splitWords(text); err == nil {
			t.Errorf("%q: got %q, want an error", text, got)
		}
	}
}

func FuzzAWSFile(f *testing.F) {
	f.Add(strings.TrimPrefix(awsConfig, "\ufeff"))
	f.Add("[profile 'a\\]\nx = 1\n  2\nsecret")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := parseAWSFile(text, false); err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("the error quotes the file: %v", err)
		}
	})
}
