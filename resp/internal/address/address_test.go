package address

import (
	"fmt"
	"strings"
	"testing"
)

func TestAcceptedForms(t *testing.T) {
	login := func(user, password string) Address {
		return Address{Host: "fox", Port: "6379", User: user, Password: password, HasPassword: true}
	}
	for text, want := range map[string]Address{
		"fox":                           {Host: "fox", Port: "6379"},
		"fox_1.example:7000":            {Host: "fox_1.example", Port: "7000"},
		":7000":                         {Port: "7000"},
		"::1":                           {Host: "::1", Port: "6379"},
		"[::1]":                         {Host: "::1", Port: "6379"},
		"[fe80::1%eth0]:1":              {Host: "fe80::1%eth0", Port: "1"},
		"redis://[fe80::1%25eth0]/":     {Host: "fe80::1%eth0", Port: "6379"},
		"REDISS://fox:1/3":              {Host: "fox", Port: "1", TLS: true, Database: 3, HasDatabase: true},
		"valkey://fox/0":                {Host: "fox", Port: "6379", HasDatabase: true},
		"redis://fox?db=2&protocol=3":   {Host: "fox", Port: "6379", Database: 2, HasDatabase: true},
		"redis://reader@fox":            {Host: "fox", Port: "6379", User: "reader"},
		"redis://reader:@fox":           login("reader", ""),
		"redis://:a/b+c=?#@:d@fox":      login("", "a/b+c=?#@:d"),
		"redis://me%40x:a%2Fb@fox:6379": login("me@x", "a/b"),
		"me:100%@fox":                   login("me", "100%"),
	} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("%s: got %#v, %v; want %#v", text, got, err, want)
		}
	}
}

func TestPasswordIsNeverPrinted(t *testing.T) {
	for _, text := range []string{
		"", "redis://", "http://:sesame@fox", "redis://:sesame", "redis://me:sesame/1", "redis://:sesame@fox:0",
		"redis://:sesame@fox:65536", "redis://:sesame@fox/x", "redis://:sesame@fox/-1", "redis://:sesame@fox/1?db=2",
		"redis://:sesame@", "redis://me:sesame:fox:1", "redis://fox?password=sesame%", "redis//:sesame", "fox sesame",
	} {
		if a, err := Parse(text); err == nil || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%s: got %v, %v; want an error without the password", text, a, err)
		}
	}
	a, err := Parse("redis://me:sesame@fox/1")
	if got := fmt.Sprintf("%v %+v %s", a, a, &a); got != "fox:6379 fox:6379 fox:6379" || err != nil {
		t.Errorf("the address prints as %q, %v", got, err)
	}
}

func TestSingleWordIsThePasswordUnlessThereIsAnother(t *testing.T) {
	for _, test := range []struct{ text, other, want string }{
		{"redis://se%2Fcret@fox", "", ":se/cret"},
		{"redis://reader@fox", "file", "reader:file"},
		{"redis://reader:@fox", "file", "reader:"},
		{"redis://:own@fox", "file", ":own"},
		{"redis://fox", "file", ":file"},
		{"redis://fox", "", ""},
	} {
		a, err := Parse(test.text)
		got := ""
		if a = a.WithPassword(test.other); a.HasPassword {
			got = a.User + ":" + a.Password
		}
		if got != test.want || err != nil {
			t.Errorf("%s with %q: got the login %q and %v, want %q", test.text, test.other, got, err, test.want)
		}
	}
}

func TestSourceMayBeAUnixSocket(t *testing.T) {
	for text, want := range map[string]Address{
		"fox:1":                          {Host: "fox", Port: "1"},
		"/run/redis@a/r.sock":            {Socket: "/run/redis@a/r.sock"},
		"unix:///run/redis@a/r%20.sock":  {Socket: "/run/redis@a/r .sock"},
		"unix:///r.sock?db=2":            {Socket: "/r.sock", Database: 2, HasDatabase: true},
		"unix://me:a/b@?@/redis@a/.sock": {Socket: "/redis@a/.sock", User: "me", Password: "a/b@?", HasPassword: true},
	} {
		if got, err := ParseSource(text); got != want || err != nil {
			t.Errorf("%s: got %#v, %v; want %#v", text, got, err, want)
		}
	}
	for _, text := range []string{"unix://", "unix://:sesame@r.sock", "unix://:sesame@/r.sock?db=x"} {
		if a, err := ParseSource(text); err == nil || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%s: got %v, %v; want an error without the password", text, a, err)
		}
	}
}
