package importer

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/client"
)

func commands(lines ...string) string {
	var log []byte
	for _, line := range lines {
		log = client.AppendCommand(log, strings.Fields(line)...)
	}
	return string(log)
}

// The cases are AOF directories as Redis leaves them normally, after a crash, and after manual changes.
func TestImportHandlesRealWorldAOFDirectories(t *testing.T) {
	type files = map[string]string
	const manifest, base = "appendonlydir/appendonly.aof.manifest", "appendonlydir/base"
	const temp = "appendonlydir/temp-appendonly.aof.manifest"
	a, ab, oneFile := commands("SET a 1"), commands("SET a 1", "SET b 2"), "file base seq 1 type b\n"
	for _, c := range []struct {
		name  string
		files files
		skip  bool
		want  string
	}{
		{"a manifest was being written", files{manifest: oneFile, base: ab, temp: "file ba"}, false, "commands: 2"},
		{"the first one was", files{"appendonly.aof": a, temp: ""}, false, "commands: 1"},
		{"the old AOF was not moved yet", files{manifest: "file appendonly.aof seq 1 type b\n", "appendonly.aof": ab},
			false, "commands: 2"},
		{"two servers in one directory",
			files{manifest: oneFile, base: a, "appendonlydir/other.aof.manifest": "file other seq 1 type b\n"}, false,
			"commands: 1"},
		{"names with spaces, in any order", files{
			manifest: "# c\r\ntype i file \"my log\" seq 2 startoffset 5\r\nfile gone seq 1 type h\r\n" + oneFile,
			base:     commands("SET a x"), "appendonlydir/my log": commands("DEL a", "INCR a")}, false, "commands: 3"},
		{"a file is gone", files{manifest: oneFile}, false, "base: no such file"},
		{"an empty manifest", files{manifest: "", base: a}, false, "names no file"},
		{"nothing", files{"notes.txt": ""}, false, "has no dump.rdb"},
		{"the end is missing", files{"appendonly.aof": ab[:len(ab)-3]}, false, "the last 24 bytes are an incomplete"},
		{"zeros at the end", files{"appendonly.aof": a + "*3\r\n$3\r\nS" + strings.Repeat("\x00", 4000)}, false,
			"the last 4009 bytes are an incomplete command"},
		{"zeros alone", files{"dump.rdb": strings.Repeat("\x00", 4000)}, false, "is neither an RDB file nor an AOF"},
		{"an empty line", files{"appendonly.aof": a + "\r\n" + a}, false, "truncate -s 27 on a copy"},
		{"compressed", files{"dump.rdb": "\x1f\x8b\x08\x00"}, false, "gunzip it first"},
		{"text", files{"dump.rdb": "<html>404</html>\n"}, false, "is neither an RDB file nor an AOF"},
		{"a module's command", files{"appendonly.aof": commands("CF.ADD f x", "SET a 1")}, false,
			`CF.ADD "f": it can't be loaded: ERR unknown command`},
		{"database 40", files{"dump.rdb": "REDIS0003\x00\x01a\x011\xfe\x28\x00\x01b\x012\xff"}, true,
			"MOVE the key to one of them in Redis\nkeys: 1; left out: 1"},
		{"without that", files{"appendonly.aof": commands("CF.ADD f x", "SET a 1")}, true, "left out: 1; commands: 2"},
	} {
		dir := t.TempDir()
		for name, text := range c.files {
			path := filepath.Join(dir, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		said := ""
		say := func(text string) { said += text + "\n" }
		_, err := Load(dir, c.skip, say, say, nil)
		said += fmt.Sprint(err)
		if !strings.Contains(said, c.want) {
			t.Errorf("%s: %s\nwhich lacks %q", c.name, said, c.want)
		}
	}
}

// A container image may have no directory for temporary files.
func TestReplayNeedsNoFile(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "none"))
	file, err := source{{data: []byte(commands("SET a 1"))}}.replay(&report{log: func(string) {}})
	if err != nil || !strings.Contains(string(file[0].data), "\x01a") {
		t.Fatal(file, err)
	}
	file.close()
}
