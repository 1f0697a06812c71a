package planted

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/internal/testcache"
)

// Build compiles pkg with all deliberate bugs included, using the given go subcommand, and returns the path of the
// binary. The environment variable PLANT_MISTAKE selects the bug that is active at run time. The binary is deleted
// after the test.
func Build(t testing.TB, pkg string, command ...string) string {
	t.Helper()
	return newOverlay(t).build(t, pkg, command...)
}

// overlay is a temporary directory with the modified source files, and with the binaries that are built from them.
type overlay struct {
	root string // of the module
	dir  string
}

// index returns the path of the file that maps the original source files to the modified files.
func (o overlay) index() string { return filepath.Join(o.dir, "overlay.json") }

func newOverlay(t testing.TB) overlay {
	t.Helper()
	root, err := harness.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	sources, err := plant(root)
	if err != nil {
		t.Fatal(err)
	}

	o := overlay{root: root, dir: t.TempDir()}
	replace := map[string]string{}
	for path, text := range sources {
		replace[path] = filepath.Join(o.dir, fmt.Sprint(len(replace), "-", filepath.Base(path)))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(o.index(), text, 0o600); err != nil {
		t.Fatal(err)
	}
	return o
}

func (o overlay) build(t testing.TB, pkg string, command ...string) string {
	t.Helper()
	if err := testcache.DependOn(o.root, "-test", pkg); err != nil {
		t.Fatal(err)
	}

	bin := filepath.Join(o.dir, "planted"+strings.ReplaceAll(pkg, "/", "-"))
	cmd := exec.Command("go", append(command, "-overlay", o.index(), "-o", bin, pkg)...)
	cmd.Dir = o.root
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return bin
}

// header is the template of a file that is added to each modified package. The file reads the name of the active bug
// from the environment.
const header = `package %s

import "os"

var plantedMistake = os.Getenv("PLANT_MISTAKE")
`

// plant inserts the mistakes into copies of the source files, and returns the modified texts by path. Its error names
// every mistake whose quoted text no longer matches the code.
func plant(root string) (map[string]string, error) {
	changed := map[string]string{}
	var errs []error
	for _, m := range rows {
		bodies := map[string]string{} // modified function bodies, by path and signature
		for _, c := range m.changes {
			dir := filepath.Join(root, c.dir)
			changed[filepath.Join(dir, "planted_mistake.go")] = fmt.Sprintf(header, filepath.Base(dir))
			if err := c.plant(dir, m.name, bodies, changed); err != nil {
				errs = append(errs, fmt.Errorf("%s: %s: %w: %s", m.name, c.function, err, c.text))
			}
		}
	}
	return changed, errors.Join(errs...)
}

// plant adds a modified copy of the target function's body, which runs when the named mistake is active. All changes
// that one mistake makes to a function go into the same copy.
// bodies holds the mistake's copies by path and signature, and changed holds the new text of each file by path.
func (c change) plant(dir, mistake string, bodies, changed map[string]string) error {
	receiver, name, isMethod := strings.Cut(c.function, ".")
	receiver = `\(\w+ \*?` + receiver + `(?:\[\w+\])?\) `
	if !isMethod {
		receiver, name = "", c.function
	}
	// The two groups capture the signature's line and the body, which ends at the first unindented brace.
	function := regexp.MustCompile(`(?s)(\nfunc ` + receiver + name + `\([^\n]*\{\n)(.*?\n)\}\n`)
	text := regexp.MustCompile(strings.Join(strings.Fields(regexp.QuoteMeta(c.text)), `\s+`))

	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return err
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if !bytes.Contains(source, []byte(" "+name+"(")) { // This search is much faster than the pattern.
			continue
		}
		found := function.FindStringSubmatch(string(source))
		if found == nil {
			continue
		}

		head, body := found[1], found[2]
		before, again := bodies[path+head]
		if !again {
			before = body
		}
		if n := len(text.FindAllString(before, -1)); n != 1 {
			return fmt.Errorf("%s has this text %d times, not once", path, n)
		}
		after := text.ReplaceAllLiteralString(before, c.mistake)
		bodies[path+head] = after

		// The function becomes a chain of if and else, with one branch for each mistake and the original body last.
		choice := fmt.Sprintf("if plantedMistake == %q {", mistake)
		planted := cmp.Or(changed[path], string(source))
		if again {
			changed[path] = strings.Replace(planted, choice+before, choice+after, 1)
			return nil
		}
		planted = strings.Replace(planted, head+body, head+"{"+body+"}\n", 1) // no effect if already planted
		changed[path] = strings.Replace(planted, head, head+choice+after+"} else ", 1)
		return nil
	}
	return fmt.Errorf("%s has no such function", dir)
}
