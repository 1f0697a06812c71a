package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDirOutsideThePersistentVolumesIsDetected(t *testing.T) {
	volumes := map[string]uint64{"/data": 1, "/ssd": 2}
	device := func(path string) uint64 { return volumes[path] }
	image := assignment{source: fromDefault, value: "/data"}
	unit := assignment{source: fromFlags, value: "/data"}

	for _, test := range []struct {
		dir      string
		standard assignment
		want     bool
	}{
		{"/var/lib/redis", image, true},
		{"/ssd", image, false},
		{"/var/lib/redis", assignment{source: fromDefault, value: "/no-volume"}, false},
		{"/var/lib/redis", unit, false},
		{"/tmp", unit, true},
		{"/var/tmp/redis", unit, true},
		{"/tmpdisk", unit, false},
	} {
		if got := isLostSooner(test.dir, test.standard, device); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

func TestTemporaryDirIsIgnoredUnlessItHoldsTheLog(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "foxtail")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)

	unit := start{"dir " + dir, "STATE_DIRECTORY=/no/state", "--dir|/no/state"}
	expect := func(want string) {
		t.Helper()
		c, log, err := unit.load(t)
		if err != nil {
			t.Fatal(err)
		}
		if c.Str(Dir) != want || !strings.Contains(log, "not persistent") {
			t.Errorf("dir is %s, want %s and a warning:\n%s", c.Str(Dir), want, log)
		}
	}
	expect("/no/state")

	if err := os.WriteFile(filepath.Join(dir, "wal-1"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	expect(dir)
}
