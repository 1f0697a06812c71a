package access

import (
	"strings"
	"testing"
)

const clearTextWarning = "lacks the line tls yes, so the connection is not encrypted"

func TestProfileWithACertificateWarnsOfClearText(t *testing.T) {
	for _, c := range []struct {
		profile, flag, address string
		warns                  bool
	}{
		{"cacert ca.crt", "", "fox1", true},
		{"cacert ca.crt\ntls no", "", "fox1", true},
		{"cert app.crt\nkey app.key", "", "redis://fox1", true},
		{"cacert ca.crt", "--tls", "fox1", false},
		{"cacert ca.crt", "", "rediss://fox1", false},
		{"cacert ca.crt\ntls yes", "", "fox1", false},
		{"user admin", "", "fox1", false},
	} {
		path := saveProfile(t, c.profile)
		var command profiledCommand
		if code := command.parse("--profile", path, c.flag); code >= 0 {
			t.Fatal(&command.output)
		}
		// Only an encrypted connection reads the certificates, which do not exist.
		if _, err := command.reach.Node(c.address); c.warns && err != nil {
			t.Errorf("%+v: the profile is refused: %v", c, err)
		}
		if strings.Contains(command.output.String(), clearTextWarning) != c.warns {
			t.Errorf("%+v: the command prints %q", c, &command.output)
		}
	}
}

func TestCLIWarnsOfClearText(t *testing.T) {
	for line, warns := range map[string]bool{
		"-h fox1": true, "-u redis://fox1": true, "-h fox1 ECHO --tls": true,
		"-h fox1 --tls": false, "-u rediss://fox1": false, "-s socket": false,
	} {
		var out strings.Builder
		cliLineOf(t, line).warnOfTLSFiles(&out, profile{"cacert": "ca.crt"})
		if strings.Contains(out.String(), clearTextWarning) != warns {
			t.Errorf("%q prints %q", line, &out)
		}
	}
}
