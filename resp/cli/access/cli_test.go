package access

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func cliLineOf(t *testing.T, text string) cliLine {
	t.Helper()
	line, err := parseCLILine(strings.Fields(text))
	if err != nil {
		t.Fatal(err)
	}
	return line
}

func TestCLINeverChoosesANode(t *testing.T) {
	for _, c := range []struct{ addresses, line, want string }{
		{"fox1:6379,fox2:6379", "FLUSHALL", "-h"},
		{"fox1:6379,fox2:6379", "", "-h"},
		{"fox1:6379,fox2:6379", "SET -h fox1", "-h"},
		{"fox1:6379,fox2:6379", "--pattern -h --scan", "-h"},
		{"fox1:6379", "FLUSHALL", "-h"},
		{"127.0.0.1:7001,127.0.0.1:7002", "-p 7001 SHUTDOWN", "-h"},
		{"127.0.0.1:7001,127.0.0.1:7002", "-h 127.0.0.1 SHUTDOWN", "-p"},
	} {
		_, err := cliLineOf(t, c.line).arguments(profile{"addresses": c.addresses})
		if !errors.As(err, new(UsageError)) || !strings.Contains(err.Error(), "with "+c.want) {
			t.Errorf("%q with %s: got %v, want a request for %s", c.line, c.addresses, err, c.want)
		}
	}
}

func TestCLIAddsTheProfileToItsOptions(t *testing.T) {
	remote := profile{"addresses": "fox1:7000,fox2:6379", "user": "admin", "tls": "true", "cacert": "ca"}
	local := profile{"addresses": "127.0.0.1:7000", "tls": "false", "cert": "c", "key": "k"}
	for _, c := range []struct {
		profile    profile
		line, want string
	}{
		{remote, "-n 1 -h fox1 GET k", "-p 7000 --user admin --tls --cacert ca -n 1 -h fox1 GET k"},
		{remote, "--profile=x -h fox1 -p 1 --password-file y", "--user admin --tls --cacert ca -h fox1 -p 1"},
		{remote, "-h fox9 --user shop --cacert own", "--tls -h fox9 --user shop --cacert own"},
		{remote, "-h fox2 SET --profile --user", "-p 6379 --user admin --tls --cacert ca -h fox2 SET --profile --user"},
		{remote, "-u redis://shop:x@fox1", "--tls --cacert ca -u redis://shop:x@fox1"},
		{remote, "-s socket", "--user admin -s socket"},
		{local, "PING", "-h 127.0.0.1 -p 7000 --cert c --key k PING"},
		{nil, "-p 1 PING", "-p 1 PING"},
	} {
		args, err := cliLineOf(t, c.line).arguments(c.profile)
		if got := strings.Join(args, " "); err != nil || got != c.want {
			t.Errorf("%q: got %q, %v; want %q", c.line, got, err, c.want)
		}
	}
}

func TestCLIPassesThePasswordOnlyForItsUser(t *testing.T) {
	path := saveProfile(t, "user admin\npassword-file admin.password")
	p, err := readProfile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line, password := range map[string]string{
		"-h fox1": "admin-secret", "--user admin": "admin-secret", "ECHO --user shop": "admin-secret",
		"--user shop": "old", "-u redis://shop@fox1": "old", "-u redis://:own@fox1": "old", "--askpass": "old",
		"--user shop --password-file " + filepath.Dir(path) + "/other.password": "other-secret",
	} {
		got, err := cliLineOf(t, line).environment(p, []string{"A=b", "REDISCLI_AUTH=old", "VALKEYCLI_AUTH=old"})
		want := []string{"A=b", "REDISCLI_AUTH=" + password, "VALKEYCLI_AUTH=" + password}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: got %q, %v; want %q", line, got, err, want)
		}
	}
}
