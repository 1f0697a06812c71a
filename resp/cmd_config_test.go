package resp

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/config"
)

// nameTooLong is a file name that no file system accepts.
var nameTooLong = strings.Repeat("x", 5000)

func (c *testConn) expectError(part string, words ...string) {
	c.h.t.Helper()
	if got := c.do(words...); !strings.HasPrefix(got, "-") || !strings.Contains(got, part) {
		c.h.t.Errorf("%.80q: got %.200q, want an error with %q", words, got, part)
	}
}

func writeTestFile(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestDbfilenameIsProtected(t *testing.T) {
	const refused = "-ERR CONFIG SET failed (possibly related to argument 'DBfilename') - " +
		"can't set protected config\r\n"
	for mode, want := range map[string][2]string{
		"no": {refused, refused}, "local": {"+OK\r\n", refused}, "yes": {"+OK\r\n", "+OK\r\n"},
	} {
		c := newHarness(t, "--enable-protected-configs", mode).dial()
		c.expect(want[0], "CONFIG", "SET", "DBfilename", "other.rdb")
		c.sock.remote = "192.0.2.1:5000" // The stub socket only reports this address; nothing connects to it.
		c.expect(want[1], "CONFIG", "SET", "timeout", "0", "DBfilename", "third.rdb")
	}
}

func TestDbfilenameRejectsPathsAndReservedFiles(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	writeTestFile(t, at("included"), "hz 10\n")
	writeTestFile(t, at("users"), "")
	c := newHarness(t, writeTestFile(t, at("conf"), "include included\n"), "--dir", dir, "--aclfile", "users",
		"--logfile", at("log"), "--pidfile", at("pid"), "--enable-protected-configs", "yes").dial()
	for reason, names := range map[string][]string{
		"can't be a path": {"../x", at("x"), "a/b", `a\b`, "..", ".", ""},
		"is reserved": {"wal-0000000000000009.seg", "snap-00000001-0000000000000001-0000000000000001", "LOCK", "Lock",
			"members-127.0.0.1_16379", "histories", "synced", "last-save", "last-start", "temp-foxtail.rdb"},
		"is the same file":   {"conf", "users", "users.new", "log", "pid"},
		"is not an RDB file": {"included"},
	} {
		for _, name := range names {
			c.expectError(reason, "CONFIG", "SET", "dbfilename", name)
		}
	}
	for _, name := range []string{"first", "second.rdb", "first"} {
		c.expect("+OK\r\n", "CONFIG", "SET", "dbfilename", name)
		c.expect("+OK\r\n", "SAVE")
	}
}

// CONFIG REWRITE of version 0.4.0 stored dbfilename without validation, so a configuration file may hold an unsafe
// name.
func TestStoredDbfilenameIsChecked(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"../x", "wal-0000000000000001.seg"} {
		file := writeTestFile(t, filepath.Join(dir, "conf"), "dbfilename "+name)
		if _, err := config.Load([]string{file}, nil); err == nil {
			t.Errorf("dbfilename %s is accepted at startup", name)
		}
	}
	c := newHarness(t, writeTestFile(t, filepath.Join(dir, "conf"), "dbfilename conf"), "--dir", dir).dial()
	c.expectError("same file as the configuration file", "SAVE")
}

func TestConfigRewriteAddsNoDirective(t *testing.T) {
	file := writeTestFile(t, filepath.Join(t.TempDir(), "conf"), "")
	c := newHarness(t, file).dial()
	c.expect("+OK\r\n", "CONFIG", "SET", "oom-score-adj-values", "0\npidfile x", "shutdown-on-sigint", "a\"\rpidfile y")
	c.expect("+OK\r\n", "CONFIG", "REWRITE")
	if cfg, err := config.Load([]string{file}, nil); err != nil || cfg.Given(config.Pidfile) {
		t.Errorf("the rewritten file sets pidfile, or fails to load: %v", err)
	}
}

func TestTLSFilesStayInTheirDirectory(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	c := newHarness(t, "--tls-cert-file", filepath.Join(dir, "old.crt")).dial()
	c.expect("+OK\r\n", "CONFIG", "SET", "tls-cert-file", filepath.Join(dir, "new.crt"))
	c.expectError("protected config", "CONFIG", "SET", "tls-key-file", filepath.Join(other, "key"))
	c.expectError("protected config", "CONFIG", "SET", "tls-ca-cert-file", dir+"/../ca")
	c.expectError("protected config", "CONFIG", "SET", "tls-ca-cert-dir", other)
	c = newHarness(t, "--enable-protected-configs", "yes").dial()
	c.expect("+OK\r\n", "CONFIG", "SET", "tls-key-file", filepath.Join(other, "key"))
}

func TestClientsNodeAdoptsAForwardedPassword(t *testing.T) {
	s := newShardPair(t)
	s.remote.rep.openSession = s.local.rep.openSession
	s.runTurns()
	c := s.remote.dial()
	s.local.rep.completesAtOnce = false
	s.expect(c, "", "CONFIG SET requirepass lost")
	s.local.rep.failOldest(ErrUncertain)
	s.expect(c, uncertainLine)
	if got := s.remote.cfg.Str(config.Requirepass); got != "" {
		t.Errorf("after an error, requirepass is %q", got)
	}

	s.local.rep.completesAtOnce = true
	s.expect(c, "+OK\r\n", "CONFIG SET requirepass new")
	if got := s.remote.cfg.Str(config.Requirepass); got != "new" {
		t.Errorf("requirepass is %q, want new", got)
	}
}
