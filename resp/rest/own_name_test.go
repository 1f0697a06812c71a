package rest

import "testing"

func TestHostNameInAPublicDomainIsForeignToLocalClients(t *testing.T) {
	for host, want := range map[string][2]bool{ // for a local client, and for a remote client
		"127.0.0.1:80": {true, true}, "[::1]:80": {true, true}, "localhost": {true, true}, "db1": {true, true},
		"db1.": {true, true}, "db1.local:9121": {true, true}, "db1.zone.internal.": {true, true},
		"db1.pages.example": {false, true}, "db1.local.example": {false, true}, "db1.notlocal": {false, true},
		"pages.example": {false, false}, "db10.local": {false, false},
	} {
		for _, local := range []string{"127.0.0.1:1", "[::1]:1", "[::ffff:127.0.0.1]:1", ""} {
			if got := [2]bool{isNameOf("db1", host, local), isNameOf("db1", host, "192.0.2.1:1")}; got != want {
				t.Errorf("%s from %q and from another machine: got %v, want %v", host, local, got, want)
			}
		}
	}
}
