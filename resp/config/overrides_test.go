package config

import (
	"regexp"
	"strings"
	"testing"
)

func TestOverridesAreReported(t *testing.T) {
	const limit = "client-output-buffer-limit"
	for given, want := range map[start]string{
		{"port 1", "FOXTAIL_PORT=2", ""}:         `WARN.*conf:1 \(1\).*FOXTAIL_PORT \(2\)`,
		{"port 1", "FOXTAIL_PORT=2", "--port|3"}: `conf:1 \(1\).*--port \(3\).*\n.*FOXTAIL_PORT \(2\).*--port \(3\)`,
		{file: "port 1\nport 2"}:                 `WARN.*conf:1 \(1\).*conf:2 \(2\)`,
		{"daemonize yes", "", "--daemonize|no"}:  `conf:1 \(yes\).*--daemonize`,
		{"save 1 1\nsave 2 2", "", "--save|3|3"}: `conf:1.*--save.*\n.*conf:2.*--save`,

		{"requirepass sesame", "FOXTAIL_REQUIREPASS=", ""}:            `conf:1.*FOXTAIL_REQUIREPASS`,
		{"rename-command get sesame", "", "--rename-command|GET|x"}:   `rename-command get is overridden`,
		{file: limit + " pubsub 1 1 1\n" + limit + " pubsub 2 2 2\n"}: `pubsub is overridden`,

		{file: limit + " pubsub 1 1 1\n" + limit + " normal 2 2 2\n"}: "",
		{file: "save 1 1\nsave 2 2\njoin a:1\njoin b:1"}:              "",
		{"maxmemory 1kb", "", "--maxmemory|1024"}:                     "",
	} {
		_, log, err := given.load(t)
		if err != nil {
			t.Fatal(err)
		}

		isRight := strings.Contains(log, "overridden") == (want != "") && regexp.MustCompile(want).MatchString(log)
		if !isRight || strings.Contains(log, "sesame") {
			t.Errorf("%q: want %q and no secret in the log:\n%s", given, want, log)
		}
	}
}
