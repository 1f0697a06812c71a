package node

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster"
)

func TestRefusedLoginIsNamed(t *testing.T) {
	for _, c := range []struct {
		question  cluster.Question
		reply     string
		isRefusal bool
	}{
		{cluster.Found, "LOADING Redis is loading the dataset in memory", true},
		{cluster.Found, "DENIED Redis is running in protected mode", true},
		{cluster.Found, "NOAUTH Authentication required.", true},
		{cluster.Join, "WRONGPASS invalid username-password pair or user is disabled.", true},
		{cluster.Join, "NOPERM this user has no permissions", true},
		{cluster.Join, "ERR AUTH <password> called without any password configured", true},
		{cluster.Join, "LOADING Redis is loading the dataset in memory", false},
		{cluster.Found, "EOF", false},
		{cluster.Who, "NOAUTH Authentication required.", false},
	} {
		got := explainRefusedLogin(c.question, "node", errors.New(c.reply)).Error()
		if strings.HasPrefix(got, "the login was refused for the user node: ") != c.isRefusal {
			t.Errorf("%s with the reply %q: got %q", c.question, c.reply, got)
		}
	}
}

func TestOnlyAValidClusterSizeCounts(t *testing.T) {
	path := filepath.Join(t.TempDir(), "size")
	var log strings.Builder
	f := openSizeFile(path, slog.New(slog.NewTextHandler(&log, nil)))
	for _, step := range []struct {
		text string
		want int
	}{
		{"0", 0}, {"3\n", 3}, {"0", 3}, {"", 3}, {"-1", 3}, {"1 2", 3}, {"257", 3},
		{strings.Repeat(" ", 63) + "15", 3}, {" 5 ", 5},
	} {
		if err := os.WriteFile(path, []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}
		f.refresh()
		if f.lastSize() != step.want {
			t.Errorf("after %q: size %d, want %d", step.text, f.lastSize(), step.want)
		}
	}
	if strings.Count(log.String(), "WARN") != 2 {
		t.Errorf("want one warning for the missing file, and one for all bad contents:\n%s", &log)
	}
}
