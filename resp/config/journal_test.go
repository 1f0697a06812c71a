package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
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
		restore := redirectStderr(t, out)
		log, file, err := cfg.OpenLog(os.Stderr)
		if err != nil {
			t.Fatal(err)
		}
		log.Debug("a")
		log.Info("b")
		log.With("k", "v").Warn("c")
		log.Error("d")
		file.Flush()
		PrintFatal(errors.New("e\nf"))
		restore()
		if got, err := os.ReadFile(out.Name()); err != nil || !regexp.MustCompile(c.want).Match(got) {
			t.Errorf("%+v: got %v\n%s", c, err, got)
		}
	}
}

// redirectStderr points the descriptor of the standard error at a file, as systemd does for a service.
func redirectStderr(t *testing.T, to *os.File) (restore func()) {
	saved, err := unix.Dup(unix.Stderr)
	if err == nil {
		err = unix.Dup2(int(to.Fd()), unix.Stderr)
	}
	if err != nil {
		t.Fatal(err)
	}

	stderr := os.Stderr // With -json, package testing has replaced this variable with the standard output.
	os.Stderr = to
	return func() {
		os.Stderr = stderr
		if err := errors.Join(unix.Dup2(saved, unix.Stderr), unix.Close(saved)); err != nil {
			t.Fatal(err)
		}
	}
}
