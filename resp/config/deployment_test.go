package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestDefaultsOfDeploymentRankBelowTheFile(t *testing.T) {
	const image = "FOXTAIL_DEFAULT_BIND=*|FOXTAIL_DEFAULT_PROTECTED_MODE=no|FOXTAIL_DEFAULT_HTTP_BIND=*|"
	for given, want := range map[start]string{
		{"", image, ""}: "*, no, *",
		{"bind 127.0.0.1\nprotected-mode yes", image, ""}: "127.0.0.1, yes, 127.0.0.1 -::1",
		{"bind 127.0.0.1\nhttp-bind *", image, ""}:        "127.0.0.1, no, *",
		{"bind 127.0.0.1", image + "FOXTAIL_BIND=*", ""}:  "*, no, *",
	} {
		c, _, err := given.load(t)
		if err != nil {
			t.Fatal(err)
		}

		got := c.Str(Bind) + ", " + c.Str(ProtectedMode) + ", " + c.Str(HTTPBind)
		if got != want || c.unknownEnv != nil {
			t.Errorf("%q: got %q and the unknown variables %q, want %q", given, got, c.unknownEnv, want)
		}
	}
}

func TestOpenImageTakesThePasswordOfOtherImages(t *testing.T) {
	const image = "FOXTAIL_DEFAULT_PROTECTED_MODE=no|"
	for given, want := range map[start]string{
		{"", image + "VALKEY_PASSWORD=b|REDIS_PASSWORD=a", ""}:        "a",
		{"", image + "REDIS_PASSWORD=|VALKEY_PASSWORD=b", ""}:         "b",
		{"protected-mode no", image + "REDIS_PASSWORD=a", ""}:         "a",
		{"", image + "REDIS_PASSWORD=null", ""}:                       "",
		{"requirepass own", image + "REDIS_PASSWORD=a", ""}:           "own",
		{"user default on >own +get", image + "REDIS_PASSWORD=a", ""}: "",
		{"aclfile users.acl", image + "REDIS_PASSWORD=a", ""}:         "",
		{"protected-mode no", "REDIS_PASSWORD=a", ""}:                 "",
	} {
		c, _, err := given.load(t)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Str(Requirepass); got != want || want != "" && !c.Given(Requirepass) {
			t.Errorf("%q: requirepass is %q, want %q", given, got, want)
		}
	}
}

func TestOpenImageTakesThePasswordFileOfOtherImages(t *testing.T) {
	const image = "FOXTAIL_DEFAULT_PROTECTED_MODE=no|"
	secret, missing := secretFile(t, "sesame\n"), t.TempDir()+"/missing"
	for given, want := range map[start]string{
		{"", image + "REDIS_PASSWORD_FILE=" + secret, ""}:                       "sesame",
		{"", image + "REDIS_PASSWORD_FILE=|VALKEY_PASSWORD_FILE=" + secret, ""}: "sesame",
		{"", image + "REDIS_PASSWORD=null|REDIS_PASSWORD_FILE=" + secret, ""}:   "sesame",
		{"", image + "REDIS_PASSWORD=a|REDIS_PASSWORD_FILE=" + secret, ""}:      "a",
		{"requirepass own", image + "REDIS_PASSWORD_FILE=" + missing, ""}:       "own",
		{"aclfile users.acl", image + "REDIS_PASSWORD_FILE=" + missing, ""}:     "",
		{"", "REDIS_PASSWORD_FILE=" + missing, ""}:                              "",
	} {
		c, _, err := given.load(t)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Str(Requirepass); got != want {
			t.Errorf("%q: requirepass is %q, want %q", given, got, want)
		}
	}

	for _, path := range []string{missing, secretFile(t, "\n"), "null"} {
		_, _, err := start{env: image + "REDIS_PASSWORD_FILE=" + path}.load(t)
		if err == nil || !strings.Contains(err.Error(), "REDIS_PASSWORD_FILE") {
			t.Errorf("with the file %s, the error is %v, want one that names the variable", path, err)
		}
	}
}

func TestDirOfTheFileCountsUnlessTheDefaultHoldsData(t *testing.T) {
	for _, test := range []struct {
		files, line, want string
		warns             bool
	}{
		{"", "ROOT/own", "own", false},
		{"standard/LOCK standard/lost+found own/wal-1", "ROOT/own", "own", false},
		{"standard/dump.rdb own/wal-1", "ROOT/own", "own", false},
		{"standard/wal-1", "ROOT/own", "standard", true},
		{"standard/wal-1 own/wal-1", "ROOT/own", "standard", true},
		{"standard/wal-1 own/dump.rdb", "ROOT/own", "standard", true},
		{"standard/dump.rdb", "ROOT/own", "standard", true},
		{"standard/members-1", "ROOT/own", "standard", true},
		{"standard/wal-1", "ROOT/standard/", "standard", false},
		{"standard/wal-1", "./", "standard", false},
		{"", "./", "standard", false},
	} {
		root := t.TempDir()
		files := fstest.MapFS{}
		for name := range strings.FieldsSeq(test.files) {
			files[name] = &fstest.MapFile{}
		}
		if err := os.CopyFS(root, files); err != nil {
			t.Fatal(err)
		}

		file := "dir " + strings.Replace(test.line, "ROOT", root, 1)
		standard := filepath.Join(root, "standard")
		image := start{file, "FOXTAIL_DEFAULT_DIR=" + standard, ""}
		unit := start{file, "STATE_DIRECTORY=" + standard, "--dir|" + standard}
		for _, given := range []start{image, unit} {
			c, log, err := given.load(t)
			if err != nil {
				t.Fatal(err)
			}
			got := filepath.Clean(c.Str(Dir))
			if got != filepath.Join(root, test.want) || strings.Contains(log, "WARN") != test.warns {
				t.Errorf("%+v with %s: dir is %s\n%s", test, given.env, got, log)
			}

			wantIgnored := ""
			if test.files == "standard/wal-1 own/wal-1" {
				wantIgnored = filepath.Join(root, "own")
			}
			if got := c.IgnoredLogDir(); got != wantIgnored {
				t.Errorf("%+v: the ignored log is in %q, want %q", test, got, wantIgnored)
			}
			if strings.Contains(test.files, "own/") && strings.Contains(log, "move all files") {
				t.Errorf("%+v: the advice would overwrite data:\n%s", test, log)
			}
		}
	}
}

func TestOwnFlagOverridesDirOfTheFile(t *testing.T) {
	c, log, err := start{"dir /a", "FOXTAIL_DEFAULT_DIR=/b|STATE_DIRECTORY=/c", "--dir|/b"}.load(t)
	if err != nil {
		t.Fatal(err)
	}
	if c.Str(Dir) != "/b" || !strings.Contains(log, `WARN msg="dir is overridden"`) {
		t.Errorf("dir is %s, want /b and a warning:\n%s", c.Str(Dir), log)
	}
}

func TestOpenConsoleBesideALocalBindIsAWarning(t *testing.T) {
	const image = "FOXTAIL_DEFAULT_BIND=*|FOXTAIL_DEFAULT_HTTP_BIND=*|FOXTAIL_DEFAULT_HTTP_PORT=9121|"
	for given, want := range map[start]bool{
		{"", image, "--bind|127.0.0.1"}:                true,
		{"", image + "FOXTAIL_BIND=127.0.0.1 ::1", ""}: true,
		{"", image, ""}:                               false,
		{"bind 127.0.0.1", image, ""}:                 false,
		{"", image, "--bind|127.0.0.1|--http-bind|*"}: false,
		{"", image, "--bind|127.0.0.1|--http-port|0"}: false,
		{"", "", "--bind|127.0.0.1|--http-port|9121"}: false,
	} {
		c, log, err := given.load(t)
		if err != nil {
			t.Fatal(err)
		}

		if got := strings.Contains(log, `WARN msg="bind does not apply`); got != want {
			t.Errorf("%q: the log has the warning: %v, want %v\n%s", given, got, want, log)
		}
		if got := c.Str(HTTPBind); want && got != "*" {
			t.Errorf("%q: http-bind has changed to %q", given, got)
		}
	}
}
