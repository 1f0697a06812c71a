package access

import (
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

// saveProfile saves a profile beside the password files admin.password and other.password, and returns its path.
func saveProfile(t *testing.T, text string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"my.profile": text, "admin.password": "admin-secret\r\n", "other.password": "other-secret\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "my.profile")
}

// profiledCommand is a command with the connection flags, --to and --backup-key.
type profiledCommand struct {
	reach   Flags
	to, key string
	output  strings.Builder
}

func (c *profiledCommand) parse(args ...string) (code int) {
	flags := flag.NewFlagSet("foxtail test", flag.ContinueOnError)
	flags.SetOutput(&c.output)
	flags.StringVar(&c.to, "to", "", "")
	flags.StringVar(&c.key, "backup-key", "", "")
	c.reach.Add(flags)
	_, code = Arguments(flags, "", args, func(int) bool { return true })
	return code
}

func TestProfileSuppliesTheFlagsThatACommandLineLacks(t *testing.T) {
	path := saveProfile(t, "# comment\naddresses fox1, fox2:7000,::1 fox1 7001\n\tuser\tadmin\ntls yes\ntimeout 7s\n"+
		"cacert \"my ca.crt\"\ncert /etc/my cert\nkey k\nbackup-key secrets/backup.key\n")
	dir := filepath.Dir(path)
	t.Setenv(ProfileVariable, path)

	var c profiledCommand
	if code := c.parse(); code >= 0 {
		t.Fatal(&c.output)
	}
	f := &c.reach
	got := []string{f.ProfileAddresses(), f.user, f.ca, f.cert, f.key, c.key, c.to, f.Profile()}
	want := []string{"fox1:6379,fox2:7000,[::1]:6379,127.0.0.1:7001", "admin", dir + "/my ca.crt", "/etc/my cert",
		dir + "/k", dir + "/secrets/backup.key", "", path}
	if !slices.Equal(got, want) || !f.tls || f.timeout != 7*time.Second {
		t.Errorf("got %q, TLS %v and timeout %v, want %q", got, f.tls, f.timeout, want)
	}
	if err := f.CheckUnused("here"); err != nil || c.output.Len() > 0 {
		t.Errorf("the profile's lines caused a warning: %v %s", err, &c.output)
	}

	c = profiledCommand{}
	c.parse("--tls=false", "--user", "ann", "--backup-key", "", "--cacert", "own", "--key", "user:1")
	if f.tls || f.user != "ann" || c.key != "" || f.ca != "own" {
		t.Errorf("the flags do not override the profile: %+v, backup key %q", f, c.key)
	}
	if f.CheckUnused("here") == nil {
		t.Error("the profile's cert hides a --key that stands for --keys")
	}
}

func TestProfileIsSelectedByFlagBeforeVariable(t *testing.T) {
	t.Setenv(ProfileVariable, saveProfile(t, "user variable"))
	for want, args := range map[string][]string{
		"variable": nil, "flag": {"--profile", saveProfile(t, "user flag")}, "": {"--profile", ""},
	} {
		var c profiledCommand
		if code := c.parse(args...); code >= 0 || c.reach.user != want {
			t.Errorf("%q: got user %q and code %d, want %q", args, c.reach.user, code, want)
		}
	}

	t.Setenv(ProfileVariable, "missing")
	var c profiledCommand
	if code := c.parse(); code != ExitUsage || !strings.Contains(c.output.String(), ProfileVariable+": open missing") {
		t.Errorf("got code %d and %q", code, &c.output)
	}
	c = profiledCommand{}
	c.reach.IgnoreProfileVariable(func(words []string) bool { return len(words) == 0 })
	if code := c.parse(); code >= 0 || c.reach.Profile() != "" {
		t.Errorf("an ignored variable was read: %s", &c.output)
	}

	flags := flag.NewFlagSet("foxtail recover", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	if _, code := Arguments(flags, "", nil, func(int) bool { return true }); code >= 0 {
		t.Error("a command without --profile has read the variable")
	}
}

func TestProfilePasswordIsSentOnlyForItsUser(t *testing.T) {
	path := saveProfile(t, "user admin\npassword-file admin.password")
	t.Setenv(ProfileVariable, path)
	t.Setenv("REDISCLI_AUTH", "from-variable")
	for _, c := range []struct {
		args          []string
		address, want string
	}{
		{nil, "fox1", "admin admin-secret"},
		{[]string{"--user", "admin"}, "fox1", "admin admin-secret"},
		{nil, "redis://admin@fox1", "admin admin-secret"},
		{[]string{"--user", "shop"}, "fox1", "shop from-variable"},
		{[]string{"--user", ""}, "fox1", "from-variable"},
		{nil, "redis://shop@fox1", "shop from-variable"},
		{nil, "redis://shop:own@fox1", "shop own"},
		{[]string{"--password-file", ""}, "fox1", "admin from-variable"},
		{[]string{"--password-file", filepath.Dir(path) + "/other.password"}, "fox1", "admin other-secret"},
	} {
		var command profiledCommand
		command.parse(c.args...)
		n, err := command.reach.Node(c.address)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(n.login[0][1:], " "); got != c.want {
			t.Errorf("%q at %s: got the login %q, want %q", c.args, c.address, got, c.want)
		}
	}
}

func TestProfileMayBeSavedOnWindows(t *testing.T) {
	text := "\ufeff# comment\r\nuser admin\r\ntls yes\r\n"
	var wide []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for _, saved := range []string{text, string(wide)} {
		if p, err := readProfile(saveProfile(t, saved)); err != nil || p["user"] != "admin" || p["tls"] != "true" {
			t.Errorf("%q: got %v, %v", saved, p, err)
		}
	}
}

func TestInvalidProfileIsRefusedWithoutQuotingIt(t *testing.T) {
	for text, want := range map[string]string{
		"hunter2":                         ":1: the line must start with one of addresses, backup-key",
		"user a\npassword hunter2":        ":2: the line must start",
		"to fox1":                         ":1: the line must start",
		"from fox1":                       ":1: the line must start",
		"user":                            ":1: user needs a value",
		"user a\nuser b":                  ":2: user is given twice",
		"tls hunter2":                     ":1: tls: give yes or no",
		"timeout -1s":                     ":1: timeout: give a positive duration",
		"addresses redis://:hunter2@fox1": ":1: addresses: give HOST or HOST:PORT",
		"addresses fox1:99999":            ":1: addresses: give HOST or HOST:PORT",
		"addresses ,":                     ":1: addresses: give at least one",
		"key k":                           "give both cert and key",
		"# nothing":                       "has no settings",
	} {
		_, err := readProfile(saveProfile(t, text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzProfileLine(f *testing.F) {
	for _, line := range []string{"addresses a,b:1,[::1]:2", `cacert "`, "user ''", "tls yes"} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		p := profile{}
		if line = strings.TrimSpace(line); line == "" || p.add(line, "dir") != nil {
			return
		}
		if _, err := p.addresses(); err != nil {
			t.Errorf("%q was accepted, but its addresses are invalid: %v", line, err)
		}
	})
}

func TestProfileWithACertificateSendsNoClearTextByDefault(t *testing.T) {
	for _, c := range []struct {
		profile, flag, address string
		isRefused              bool
	}{
		{"cacert ca.crt", "", "fox1", true},
		{"cert app.crt\nkey app.key", "", "redis://fox1", true},
		{"cacert ca.crt\ntls no", "", "fox1", false},
		{"cacert ca.crt", "--tls=false", "fox1", false},
		{"cacert ca.crt", "--tls", "fox1", false},
		{"cacert ca.crt", "", "rediss://fox1", false},
		{"cacert ca.crt\ntls yes", "", "fox1", false},
		{"user admin", "", "fox1", false},
	} {
		path := saveProfile(t, c.profile)
		cert, _ := newKeyPair(t)
		if err := os.WriteFile(filepath.Join(filepath.Dir(path), "ca.crt"), []byte(cert), 0o600); err != nil {
			t.Fatal(err)
		}
		var command profiledCommand
		if code := command.parse("--profile", path, c.flag); code >= 0 {
			t.Fatal(&command.output)
		}

		_, err := command.reach.Node(c.address)
		if c.isRefused && !errors.As(err, new(UsageError)) || !c.isRefused && err != nil {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestCLISendsNoClearTextForAProfileWithACertificate(t *testing.T) {
	for line, isRefused := range map[string]bool{
		"-h fox1": true, "-u redis://fox1": true, "-h fox1 ECHO --tls": true,
		"-h fox1 --tls": false, "-u rediss://fox1": false, "-s socket": false,
	} {
		if _, err := cliLineOf(t, line).arguments(profile{"cacert": "ca.crt"}); (err != nil) != isRefused {
			t.Errorf("%q: got %v", line, err)
		}
	}
}
