package s3

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestCredentialProcessGetsItsArgumentsWithoutAShell(t *testing.T) {
	program := filepath.Join(t.TempDir(), "my login")
	const script = `#!/bin/sh
printf '{"AccessKeyId": "%s", "SecretAccessKey": "s", "Expiration": null}' "$#:$*"`
	if err := os.WriteFile(program, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	for arguments, want := range map[string]string{"": "0:", ` "Key #2"` + "\n$HOME;": "2:Key #2 $HOME;"} {
		if v, err := runCredentialProcess(t.Context(), `"`+program+`"`+arguments); err != nil || v.AccessKeyID != want {
			t.Errorf("%q: got %q, %v, want %q", arguments, v.AccessKeyID, err, want)
		}
	}
}

func TestExpirationMayHaveAnyFormOfISO8601(t *testing.T) {
	want := time.Date(2099, 1, 2, 3, 4, 0, 0, time.UTC)
	for _, text := range []string{
		"2099-01-02T03:04:00Z", "2099-01-02T03:04:00.000z", "2099-01-02T04:04:00+01:00", "2099-01-02T04:04:00+0100",
		"2099-01-02T02:04:00-01", "2099-01-02T03:04Z", "20990102T030400Z", "2099-01-02T03:04:00",
		"2099-01-02 03:04:00+00:00", "2099-01-02T03:04:00UTC", "2099-01-02 03:04:00 UTC", "2099-01-02T04:04:00 +0100",
	} {
		if got, err := parseExpiration(text); err != nil || !got.Equal(want) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	if _, err := parseExpiration("soon"); err == nil || !strings.Contains(err.Error(), `"soon" is not a time`) {
		t.Errorf("got %v, want an error that names the text", err)
	}
}
