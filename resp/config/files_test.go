package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func secretFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "mounted")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSecretsAreReadFromFiles(t *testing.T) {
	const secret = "open sesame"
	path := secretFile(t, secret+"\n")
	for environ, directive := range map[string]string{
		"FOXTAIL_REQUIREPASS_FILE=" + secretFile(t, secret):           "requirepass",
		"FOXTAIL_REQUIREPASS_FILE=" + secretFile(t, secret+"\r\n"):    "requirepass",
		"FOXTAIL_REQUIREPASS_FILE=" + path + "\r":                     "requirepass",
		"FOXTAIL_REQUIREPASS_FILE=" + path + "|FOXTAIL_REQUIREPASS=":  "requirepass",
		"FOXTAIL_REQUIREPASS_FILE=" + path + "|FOXTAIL_REQUIREPASS=x": "requirepass",
		"FOXTAIL_REQUIREPASS_FILE=|FOXTAIL_REQUIREPASS=" + secret:     "requirepass",
		"FOXTAIL_JOIN_PASSWORD_FILE=" + path:                          "join-password",
		"FOXTAIL_MASTERAUTH_FILE=" + path:                             "masterauth",
		"FOXTAIL_PRIMARYAUTH_FILE=" + path:                            "masterauth",
	} {
		c, err := Load(nil, strings.Split(environ, "|"))
		if err != nil {
			t.Fatalf("%q: %v", environ, err)
		}
		if c.Lookup(directive) != secret || !c.given[directive] {
			t.Errorf("%q: %s is %q, given: %t", environ, directive, c.Lookup(directive), c.given[directive])
		}
	}
}

func TestUnusableSecretFilePreventsTheStart(t *testing.T) {
	for path, want := range map[string]string{
		"":                         "is empty",
		secretFile(t, ""):          "is empty",
		secretFile(t, " \nsesame"): "is empty",
		t.TempDir() + "/missing":   "no such file",
		t.TempDir():                "not a regular file",
		os.DevNull:                 "not a regular file",
	} {
		_, err := Load(nil, []string{"FOXTAIL_REQUIREPASS_FILE=" + path})
		if err == nil || !strings.Contains(err.Error(), "REQUIREPASS_FILE") || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", path, err, want)
		}
	}
}

func TestRDBFileCannotReplaceAnArchiveThatDoesNotExistYet(t *testing.T) {
	c, err := Load([]string{"--archive", "data/fox/"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	dir, err := filepath.Abs("data")
	if err != nil {
		t.Fatal(err)
	}

	for name, isRefused := range map[string]bool{"fox": true, "FOX": true, "fox.rdb": false} {
		if err := c.CheckRDBFile(filepath.Join(dir, name)); (err != nil) != isRefused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
