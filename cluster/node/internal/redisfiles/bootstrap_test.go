package redisfiles

import (
	"os"
	"strings"
	"testing"
)

func TestPartOfARedisClusterIsNotImported(t *testing.T) {
	node := func(flags, slots string) string {
		return "07c3 127.0.0.1:7000@17000 " + flags + " - 0 0 1 connected " + slots + "\n"
	}
	for _, test := range []struct {
		name, nodes string
		isRefused   bool
	}{
		{"one of two masters", node("myself,master", "0-8191") + node("master", "8192-16383"), true},
		{"a replica", node("master", "0-16383") + node("myself,slave", ""), true},
		{"the only node", node("myself,master", "0-16383"), false},
		{"the only master", node("myself,master", "0-16383") + node("slave", ""), false},
	} {
		t.Run(test.name, func(t *testing.T) {
			v := newVolume(t)
			v.put("nodes.conf", test.nodes+"vars currentEpoch 1 lastVoteEpoch 0\n", 0)
			if _, err := ChooseImport(v.config("--cluster-enabled", "yes")); (err != nil) != test.isRefused {
				t.Errorf("without data files, the error is %v", err)
			}

			v.put("dump.rdb", rdbOfRedis, 0)
			path, err := ChooseImport(v.config("--cluster-enabled", "yes"))
			if test.isRefused {
				expectRefusal(t, err, v.path("nodes.conf"), "foxtail import")
			} else if err != nil || path != v.path("dump.rdb") {
				t.Errorf("got %q and %v, want the RDB file", path, err)
			}

			if path, err := ChooseImport(v.config()); err != nil || path != v.path("dump.rdb") {
				t.Errorf("without cluster-enabled, got %q and %v, want the RDB file", path, err)
			}
		})
	}
}

func TestUnreadableClusterFilePreventsTheImport(t *testing.T) {
	v := newVolume(t)
	v.put("other/file", "", 0)
	_, err := ChooseImport(v.config("--cluster-enabled", "yes", "--cluster-config-file", v.path("other")))
	expectRefusal(t, err, v.path("other"))
}

func TestAOFIsNotImportedIfRedisWouldLoadItsRDBFile(t *testing.T) {
	v := newVolume(t)
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"plain.conf": "port 7000", "aof.conf": "appendonly yes", "cache.conf": "appendonly no\nsave ''",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	isRefusedWith := map[string]bool{
		"redis-server": true, "redis-server --appendonly no": true, "--appendonly no --save 60 1": true,
		"plain.conf": true, "cache.conf": true,
		"redis-server --appendonly yes": false, "aof.conf": false, "": false, "--appendonly no": false,
	}
	expectImport := func(line, name string) {
		t.Helper()
		if path, err := ChooseImport(v.config(strings.Fields(line)...)); err != nil || path != v.path(name) {
			t.Errorf("with %q, got %q and %v, want %s", line, path, err, name)
		}
	}

	v.put("appendonly.aof", "old", 0)
	for line := range isRefusedWith {
		expectImport(line, "appendonly.aof")
	}

	v.put("dump.rdb", rdbOfRedis, 0)
	for line, isRefused := range isRefusedWith {
		if !isRefused {
			expectImport(line, "appendonly.aof")
			continue
		}
		_, err := ChooseImport(v.config(strings.Fields(line)...))
		expectRefusal(t, err, v.path("appendonly.aof"), v.path("dump.rdb"), "set appendonly yes")
	}

	v.put("dump.rdb", "REDIS0009\xfa\x05ctime\x0a4000000000"+rdbEnd, 0)
	for line := range isRefusedWith {
		expectImport(line, "dump.rdb")
	}
}
