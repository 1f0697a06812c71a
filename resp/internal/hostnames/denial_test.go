package hostnames

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
)

func TestSearchedNamesAreThoseOfTheResolver(t *testing.T) {
	for _, test := range []struct{ host, conf, machine, want string }{
		{"fox", "nameserver ::1\n", "box", "fox."},
		{"fox", "", "box.corp.test", "fox.corp.test. fox."},
		{"fox", "search a.test\tb.test.\n", "box.corp.test", "fox.a.test. fox.b.test. fox."},
		{"fox", "search a.test\ndomain b.test c.test\n# search d.test", "box", "fox.b.test. fox."},
		{"fox", "search .\n", "box.corp.test", "fox."},
		{"fox.eu", "search a.test", "box", "fox.eu.a.test. fox.eu."},
		{"fox.eu.", "search a.test", "box", "fox.eu."},
	} {
		if got := strings.Join(searchedNames(test.host, test.conf, test.machine), " "); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestEverySearchDomainMustDenyAName(t *testing.T) {
	errRefused := &net.DNSError{Err: "server misbehaving"}
	lookupHost := func(_ context.Context, name string) ([]string, error) {
		switch name {
		case "refused":
			return nil, errRefused
		case "known":
			return []string{"ip"}, nil
		}
		return nil, &net.DNSError{Name: name, IsNotFound: true}
	}

	for _, test := range []struct {
		names string
		ips   []string
		err   error
	}{
		{"denied denied", nil, errDenied},
		{"refused denied", nil, errRefused},
		{"denied refused denied", nil, errRefused},
		{"denied known", []string{"ip"}, nil},
	} {
		ips, err := confirmDenial(lookupHost, strings.Fields(test.names), errDenied)
		if !slices.Equal(ips, test.ips) || err != test.err {
			t.Errorf("%s: got %v and %v, want %v and %v", test.names, ips, err, test.ips, test.err)
		}
	}
}
