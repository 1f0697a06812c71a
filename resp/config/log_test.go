package config

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

func TestLogOmitsEmptyFields(t *testing.T) {
	fields := []any{"others", "", "count", 0, "node", "fox1"}
	for format, want := range map[string]string{
		"text": `msg=slow count=0 node=fox1`,
		"json": `"msg":"slow","count":0,"node":"fox1"}`,
	} {
		c, err := Load([]string{"--log-format", format}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		log, file, err := c.OpenLog(&out)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()

		log.Warn("slow", fields...)
		file.Flush()
		if !strings.HasSuffix(out.String(), want+"\n") {
			t.Errorf("%s: the log is %q, want the ending %q", format, &out, want)
		}
	}

	var out bytes.Buffer
	slog.New(syslogFormat(slog.LevelInfo)(&out)).Warn("slow", fields...)
	if want := "msg=slow count=0 node=fox1\n"; out.String() != want {
		t.Errorf("syslog gets %q, want %q", &out, want)
	}
}
