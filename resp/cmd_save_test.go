package resp

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/internal/save"
)

func TestSaveWritesAnRDBFile(t *testing.T) {
	dir := t.TempDir()
	h := newHarness(t, "--dir", dir)
	c := h.dial()
	c.expect("+OK\r\n", "SET", "a", "1")
	c.expect("+OK\r\n", "SAVE")
	data, err := os.ReadFile(filepath.Join(dir, "dump.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	f, err := value.NewRDBFile(data)
	if err != nil {
		t.Fatal(err)
	}
	if r, err := f.Next(); err != nil || string(r.Key) != "a" {
		t.Errorf("the file begins with %q, %v", r.Key, err)
	}

	// A SAVE that cannot write its file leaves the previous RDB file unchanged.
	if err := h.cfg.Set([]config.Pair{{Name: "dbfilename", Value: nameTooLong}}); err != nil {
		t.Fatal(err)
	}
	if got := c.do("SAVE"); got[0] != '-' {
		t.Errorf("SAVE to where nothing can be written: %q", got)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("there are %v, %v", files, err)
	}
}

func TestRDBFileCountsAsReplacedOnlyIfRedisWroteIt(t *testing.T) {
	ofRedis, err := filepath.Glob("../cluster/verify/acceptance/copies/testdata/files/*/rdb/dump.rdb")
	if err != nil || len(ofRedis) == 0 {
		t.Fatalf("there are no files of Redis: %v", err)
	}
	h := newHarness(t, "--save", "3600 1")
	dir := h.cfg.Str(config.Dir)
	if IsRDBReplacedByRedis(dir, ofRedis[0]) {
		t.Error("a file is a replacement before the first save")
	}

	h.dial().expect("+OK\r\n", "SAVE")
	if rdbFileContains(h, "used-mem") || IsRDBReplacedByRedis(dir, h.cfg.RDBFile()) {
		t.Error("the node's own file looks like a file of Redis")
	}
	for _, path := range ofRedis {
		if !IsRDBReplacedByRedis(dir, path) {
			t.Errorf("%s is not recognized", path)
		}
	}
}

// rdbFileContains reports whether the RDB file exists and contains the text.
func rdbFileContains(h *harness, text string) bool {
	data, _ := os.ReadFile(h.cfg.RDBFile())
	return strings.Contains(string(data), text)
}

func passTime(h *harness, d time.Duration) {
	h.now.Mono, h.now.UnixMs = h.now.Mono+d, h.now.UnixMs+d.Milliseconds()
	h.turn()
}

func TestSaveHoldsTheFilesThatItReplacesOrRemoves(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("+OK\r\n", "SAVE")
	freed := 0
	h.srv.save.HoldFile = func(path string) func() {
		held, err := os.Stat(path)
		return func() {
			if now, _ := os.Stat(path); err == nil && !os.SameFile(held, now) {
				freed++
			}
		}
	}

	c.expect("+OK\r\n", "SAVE")
	h.srv.save.SyncLog = func() error { return errors.New("no") }
	c.do("SAVE")

	if freed != 2 {
		t.Errorf("%d files were held while they lost their names, want the old file and the incomplete file", freed)
	}
}

func TestSavePointsWriteRDBFile(t *testing.T) {
	h := newHarness(t, "--save", "100 1 10 3")
	c := h.dial()
	step := func(d time.Duration, text string, want bool, info string) {
		t.Helper()
		passTime(h, d)
		if got := c.do("INFO", "persistence"); rdbFileContains(h, text) != want || !strings.Contains(got, info) {
			t.Fatalf("want %q in the file: %v, and %s\n%s", text, want, info, got)
		}
	}
	c.expect("+OK\r\n", "SET", "a", "first")
	step(99*time.Second, "first", false, "since_last_save:1\r")
	step(time.Second, "first", true, "since_last_save:0\r")
	c.expect(":1700000100\r\n", "LASTSAVE")
	c.do("GET", "a")
	step(time.Hour, "first", true, "last_save_time:1700000100")

	c.expect("+OK\r\n", "SAVE")
	c.expect("+OK\r\n", "SET", "a", "second")
	c.expect("+OK\r\n", "CONFIG", "RESETSTAT")
	c.expect(":2\r\n", "EVAL", "redis.call('incr', 'n') return redis.call('incr', 'n')", "0")
	step(9*time.Second, "second", false, "since_last_save:3\r")
	step(time.Second, "second", true, "bgsave_status:ok")

	// If the disk is full or the log cannot be synced, the previous RDB file stays. The node keeps accepting writes,
	// and keeps retrying the save.
	c.expect("+OK\r\n", "SET", "a", "third")
	h.rep.status.DiskFree = 1000
	step(time.Hour, "second", true, "bgsave_status:err")
	h.rep.status.DiskFree, h.srv.save.SyncLog = -1, func() error { return errors.New("no") }
	step(save.RetryPause, "second", true, "bgsave_status:err")
	h.srv.save.SyncLog = nil
	step(time.Second, "third", false, "bgsave_status:err")
	step(save.RetryPause, "third", true, "bgsave_status:ok")

	c.expect("+OK\r\n", "CONFIG", "SET", "save", "")
	c.expect("+OK\r\n", "SET", "a", "fourth")
	step(time.Hour, "fourth", false, "")
	c.expect("+OK\r\n", "CONFIG", "SET", "save", "1 1")
	step(0, "fourth", true, "")
	if files, _ := filepath.Glob(filepath.Join(h.cfg.Str(config.Dir), "*")); len(files) != 2 {
		t.Errorf("there are %q", files)
	}
}

func TestSavePointsPreserveForeignRDBFile(t *testing.T) {
	h := newHarness(t, "--save", "1 1")
	if err := os.WriteFile(h.cfg.RDBFile(), []byte("of Redis"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, v := range []string{"first", "second"} {
		h.dial().expect("+OK\r\n", "SET", "a", v)
		passTime(h, time.Second)
	}
	kept, _ := filepath.Glob(h.cfg.RDBFile() + ".*")
	if len(kept) != 1 || !rdbFileContains(h, "second") {
		t.Fatalf("kept %q", kept)
	}
	if data, err := os.ReadFile(kept[0]); err != nil || string(data) != "of Redis" {
		t.Errorf("%q, %v", data, err)
	}
}

func TestShutdownSavesAccordingToOptions(t *testing.T) {
	for _, test := range []struct {
		flags, shutdown string
		first, atEnd    bool
	}{
		{"--save 3600 1", "", false, true},
		{"--save 3600 1", "SHUTDOWN", true, true},
		{"--save 3600 1", "SHUTDOWN NOSAVE", false, false},
		{"", "SHUTDOWN", false, false},
		{"", "SHUTDOWN SAVE", true, true},
		{"--save 3600 1 --appendonly no", "SHUTDOWN", true, true},
		{"--appendonly no", "SHUTDOWN", false, false},
	} {
		h := newHarness(t, strings.Fields(test.flags)...)
		c := h.dial()
		c.expect("+OK\r\n", "SET", "a", "value")
		if test.shutdown != "" {
			c.expect("", strings.Fields(test.shutdown)...)
			if !slices.Equal(h.rep.operator.calls, []string{"shutdown false"}) {
				t.Errorf("%v: calls %q", test, h.rep.operator.calls)
			}
		}
		first := rdbFileContains(h, "value")
		if err := h.srv.SaveAtEnd(); err != nil || first != test.first || rdbFileContains(h, "value") != test.atEnd {
			t.Errorf("%v: %v, then %v, %v", test, first, rdbFileContains(h, "value"), err)
		}
	}
}

func TestLoadingNodeDoesNotSave(t *testing.T) {
	h := newHarness(t, "--save", "1 0")
	h.srv.SetLoading(true)
	passTime(h, time.Hour)
	if err := h.srv.SaveAtEnd(); err != nil || rdbFileContains(h, "REDIS") {
		t.Errorf("a node that loads has saved: %v", err)
	}
}
