package copies

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestEncryptedCopiesOpenOnlyWithTheirKey(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	key, otherKey := newKeyFile(t), newKeyFile(t)
	archive, nightly := t.TempDir(), t.TempDir()
	n := harness.Start(t, 1, "--archive", archive, "--archive-key-file", key).Nodes[0]
	do(t, n, "SET", "secret-key", "secret-value")
	foxtail(t, 0, "backup", "--from", n.Addr(), "--backup-key", key, nightly)
	within(t, harness.WaitMax, "the archive", func() error {
		out, err := child.Command(harness.Binary(t), "log", "--backup-key", key, archive).CombinedOutput()
		if err != nil || !bytes.Contains(out, []byte("secret-value")) {
			return fmt.Errorf("it lacks the write: %v\n%s", err, out)
		}
		return nil
	})
	says := func(want string, code int, args ...string) {
		t.Helper()
		if out := foxtail(t, code, args...); !strings.Contains(out, want) {
			t.Errorf("foxtail %q does not say %q:\n%s", args, want, out)
		}
	}

	before := filesIn(t, nightly)
	for _, wrongKey := range []string{"", otherKey} {
		says("One destination has one key", 1,
			"backup", "--from", n.Addr(), "--keep", "1s", "--backup-key", wrongKey, nightly)
		says("is encrypted with the key", 2, "check", "--backup-key", wrongKey, nightly)
	}
	if after := filesIn(t, nightly); !slices.Equal(before, after) {
		t.Errorf("the files were %v, and are %v", before, after)
	}

	for _, source := range []string{nightly, archive} {
		do(t, n, "DEL", "secret-key")
		says("good", 0, "check", "--backup-key", key, source)
		entry := strings.Fields(lineWith(t, foxtail(t, 0, "log", "--backup-key", key, source), "secret-value"))[2]
		foxtail(t, 0, "restore", "--backup-key", key, source, "--at", entry, "--keys", "*", "--to", n.Addr())
		if got := do(t, n, "GET", "secret-key"); !strings.Contains(got, "secret-value") {
			t.Errorf("after a restore from %s, the value is %s", source, got)
		}
	}

	n.Kill() // The archive's files no longer change.
	for _, path := range slices.Concat(before, filesIn(t, archive)) {
		if data, err := os.ReadFile(path); err != nil || bytes.Contains(data, []byte("secret-")) {
			t.Errorf("%s has a key or a value, or cannot be read: %v", path, err)
		}
	}

	snapshot := lineWith(t, strings.Join(before, "\n"), "snapshot.")
	data, err := os.ReadFile(snapshot)
	if err != nil {
		t.Fatal(err)
	}
	last := len(data) - 1
	for want, damaged := range map[string][]byte{
		"is truncated":           data[:last],
		"its bytes have changed": append(slices.Clone(data[:last]), data[last]^1),
	} {
		if err := os.WriteFile(snapshot, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		says(want, 1, "check", "--backup-key", key, nightly)
	}
}

// newKeyFile returns the path of a file with a new backup key.
func newKeyFile(t *testing.T) string {
	t.Helper()
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "backup.key")
	if err := os.WriteFile(path, []byte(identity.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// filesIn returns the sorted paths of the files in a directory.
func filesIn(t *testing.T, dir string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// lineWith returns the first line of a text that contains part.
func lineWith(t *testing.T, text, part string) string {
	t.Helper()
	for line := range strings.SplitSeq(text, "\n") {
		if strings.Contains(line, part) {
			return line
		}
	}
	t.Fatalf("no line has %q:\n%s", part, text)
	return ""
}
