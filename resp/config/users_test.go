package config

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func hashRule(password string) string { return "#" + engine.HashPassword([]byte(password)) }

func TestUserLinesAndFlags(t *testing.T) {
	const open = "user default on nopass sanitize-payload ~* &* +@all"
	closed := "user default on " + hashRule("x") + " ~* +@all"
	for s, want := range map[start]string{
		{file: "USER\tann on \">a b\" '(~k +get)'"}:        "user ann on " + hashRule("a b") + " (~k +get)",
		{flags: "--user|ann|>a b|-get|--port|1"}:           "user ann " + hashRule("a b") + " -get",
		{flags: "--user|ann '>a b'"}:                       "user ann " + hashRule("a b"),
		{flags: "--user ann >a=b"}:                         "user ann " + hashRule("a=b"),
		{"user ann", "", "--user=bob on|--user|cy"}:        "user ann;user bob on;user cy",
		{env: "FOXTAIL_USER=ann"}:                          "",
		{file: open + "\n" + open}:                         "",
		{file: open + "\nuser ann"}:                        "user ann",
		{file: closed}:                                     closed,
		{file: closed, env: "FOXTAIL_REQUIREPASS="}:        closed,
		{file: closed, env: "FOXTAIL_REQUIREPASS=x"}:       "",
		{file: "requirepass x\nuser default off nopass"}:   "user default off nopass",
		{file: "requirepass x\nuser default on nopass >y"}: "user default on nopass " + hashRule("y"),
	} {
		c, _, err := s.load(t)
		if err != nil {
			t.Fatalf("%q: %v", s, err)
		}

		var lines []string
		for _, line := range c.UserLines() {
			lines = append(lines, line.Value)
		}
		if got := strings.Join(lines, ";"); got != want {
			t.Errorf("%q: got %q, want %q", s, got, want)
		}
	}
}

func TestRefusedUserLinesShowNoPassword(t *testing.T) {
	closed := "user default on " + hashRule("sesame") + " ~* +@all"
	for s, want := range map[start]string{
		{file: "user"}:                                                     "name of the user",
		{flags: "--user"}:                                                  "name of the user",
		{file: "user >sesame on"}:                                          "name of the user",
		{file: "user 'ann >sesame' on"}:                                    "name of the user",
		{file: "user ann >sesame '~a nopass'"}:                             "may have spaces",
		{file: "user ann >sesame ''"}:                                      "must not be empty",
		{flags: "--user|ann '>sesame"}:                                     "unbalanced quotes",
		{flags: "--user=ann|>sesame"}:                                      "a flag begins with --",
		{flags: "--port|1|-user|ann|>sesame"}:                              "wrong number",
		{file: "usr ann on >sesame"}:                                       "unknown directive",
		{file: "user ann on\n  >sesame ~*"}:                                "unknown directive",
		{file: "users ann " + hashRule("sesame")}:                          "unknown directive",
		{"user ann >sesame", "", "--user|ann|nopass"}:                      "duplicate user",
		{"user ann >sesame", "", "--aclfile|a"}:                            "exclude each other",
		{closed, "", "--requirepass|other"}:                                "contradicts requirepass",
		{closed, "", "--requirepass="}:                                     "contradicts requirepass",
		{"user default on nopass ~* +@all", "", "--requirepass|sesame"}:    "contradicts requirepass",
		{"requirepass sesame", "", "--user|default off >sesame NOPASS on"}: "contradicts requirepass",
		{file: "requirepass sesame\nuser default on '(~a) nopass (~b)'"}:   "contradicts requirepass",
	} {
		_, _, err := s.load(t)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", s, err, want)
		} else if strings.Contains(err.Error(), "sesame") || strings.Contains(err.Error(), hashRule("sesame")) {
			t.Errorf("%q: the error shows the password: %v", s, err)
		}
	}
}
