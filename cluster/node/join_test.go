package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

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
