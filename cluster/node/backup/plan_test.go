package backup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestDryRunPrintsThePlanAndCreatesNothing(t *testing.T) {
	d, to, dir := newTestNode(t, 1, nil), dirStore{t.TempDir()}, filepath.Join(t.TempDir(), "data")
	_, first := d.write("SET", "a", "1")
	d.write("SET", "short", "1", "EX", "100") // The node's clock is in the past, so this key has expired.
	d.write("FT.CREATE", "people", "SCHEMA", "name", "TAG")
	_, last := d.write("FUNCTION", "LOAD", "#!lua name=tools\nredis.register_function('f', function() end)")
	backUpAt(t, d, to, last+500)
	p, err := selection{}.plan(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	p.out, p.isDryRun = &out, true
	if err := restoreDir(t.Context(), p, dir); err != nil {
		t.Fatal(err)
	}
	plan := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"source: " + to.dir, "covers: from " + showTime(first), "to " + showTime(last+500), "as of " + showTime(last),
		"database 0: 1 keys", "expired: 1 more", `indexes: "people" in database 0`, "functions: tools", dryRunEnd,
		"repeat any later revocation of a password or permission before clients can connect",
	} {
		if !strings.Contains(plan, want) {
			t.Errorf("the plan lacks %q:\n%s", want, out.String())
		}
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the dry run has created the directory: %v", err)
	}
}

func TestRestoreOfIncompleteDataNeedsAllowPartial(t *testing.T) {
	d, to := newTestNode(t, 1, nil), dirStore{t.TempDir()}
	_, written := d.write("SET", "a", "1")
	backUpAt(t, d, to, written)
	late := atTime(written + 1)
	expectRefusal(t, to, late, "--allow-partial restores the state of "+showTime(written))
	late.allowsPartial = true
	expectKeys(t, to, late, "a")

	var b engine.BatchWriter
	b.Follow("redis", 6379)
	began, _ := d.propose(&b)
	b.Reset()
	b.BeginCopy(began)
	d.propose(&b)
	copyAll(t, &copier{node: d, to: to})
	expectRefusal(t, to, selection{}, "full synchronization from redis:6379")
	expectKeys(t, to, selection{allowsPartial: true}, "")
}

func TestRestoreIntoTheRootOfANewVolume(t *testing.T) {
	d, to, dir := newTestNode(t, 1, nil), dirStore{t.TempDir()}, t.TempDir()
	d.write("SET", "a", "1")
	h := copyAll(t, &copier{node: d, to: to})
	if err := os.Mkdir(filepath.Join(dir, lostAndFound), 0o700); err != nil {
		t.Fatal(err)
	}
	p, err := selection{}.plan(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	if err := to.Remove(t.Context(), h.logs[0].Name); err != nil {
		t.Fatal(err)
	}
	if said, err := p.restore(t.Context(), dir); err == nil {
		t.Errorf("the restore succeeds without its log: %s", said)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 || left[0].Name() != lostAndFound {
		t.Errorf("the failed restore has left %v, %v, want only %s", left, err, lostAndFound)
	}
	copyAll(t, &copier{node: d, to: to})
	if said, err := restoreTo(t, to, selection{}, dir); err != nil || !strings.Contains(said, "1 keys") {
		t.Errorf("the restore says %q, %v, want 1 key", said, err)
	}
}
