package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestArchiveIsMeasured(t *testing.T) {
	tier.Slow(t)
	opt := smallest(t)
	if err := measure(t.Context(), opt, []measurement{{name: "archive", run: measureArchive}}); err != nil {
		t.Fatal(err)
	}
	text := readPage(t, filepath.Join(opt.out, report.TableFile))
	for _, want := range []string{"| foxtail backup: a snapshot", "| --archive: a snapshot", " MB in "} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	if left, err := os.ReadDir(opt.tmp); err != nil || len(left) > 0 {
		t.Errorf("data left behind: %v, %v", left, err)
	}
}
