package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
)

func TestJournalGetsPriorities(t *testing.T) {
	for _, c := range []struct {
		format    string
		isJournal bool
		want      string
	}{
		{"text", true, `^<7>time=.*a\n<6>time=.*b\n<4>time=.*c k=v\n<3>time=.*d\n<3>foxtail: e\n<3>f\n$`},
		{"json", true, `^<7>\{.*\n<6>\{.*\n<4>\{.*"k":"v"}\n<3>\{.*\n<3>foxtail: e\n<3>f\n$`},
		{"text", false, `^(time=.*\n){4}foxtail: e\nf\n$`},
	} {
		out, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
		if err != nil {
			t.Fatal(err)
		}
		defer out.Close()
		var st syscall.Stat_t
		if err := syscall.Stat(out.Name(), &st); err != nil {
			t.Fatal(err)
		}
		if !c.isJournal {
			st.Ino++ // JOURNAL_STREAM was inherited and describes another stream.
		}
		t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", st.Dev, st.Ino))
		cfg, err := Load([]string{"--loglevel", "debug", "--log-format", c.format}, nil)
		if err != nil {
			t.Fatal(err)
		}
		log, file, err := cfg.OpenLogTo(out)
		if err != nil {
			t.Fatal(err)
		}
		log.Debug("a")
		log.Info("b")
		log.With("k", "v").Warn("c")
		log.Error("d")
		file.Flush()
		stderr := os.Stderr
		os.Stderr = out
		PrintFatal(errors.New("e\nf"))
		os.Stderr = stderr
		if got, err := os.ReadFile(out.Name()); err != nil || !regexp.MustCompile(c.want).Match(got) {
			t.Errorf("%+v: got %v\n%s", c, err, got)
		}
	}
}
