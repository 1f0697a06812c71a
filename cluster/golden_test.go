package cluster

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// unsplitGoldenBatches lists the batches in testdata/whole, the directory of a killed node of an older version that did
// not split large batches. The batch of 1.5 MiB is in the snapshot, and the batch of 2 MiB is in the log after it.
var unsplitGoldenBatches = []string{"one", strings.Repeat("a", 3<<19), "two", strings.Repeat("b", 2<<20), "three"}

func TestDirectoryWithBatchesInOneEntryIsRead(t *testing.T) {
	c := newTestCluster(t, 1, 1, nil)
	c.kill(1)
	d := c.node(1)
	d.fs = wal.NewMemFS()
	if err := d.fs.MkdirAll("data"); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("testdata/whole/*.gz")
	if err != nil || len(files) < 2 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	for _, file := range files {
		unpack(t, d.fs, file)
	}
	c.restart(1)
	c.until("all is applied", time.Second, func() bool { return len(d.sm.entries) == len(unsplitGoldenBatches) })
	for i, want := range unsplitGoldenBatches {
		if got := d.sm.entries[i]; got != want {
			t.Errorf("entry %d is %.10q of %d bytes, want %.10q of %d", i, got, len(got), want, len(want))
		}
	}
}

func unpack(t *testing.T, fs *wal.MemFS, file string) {
	t.Helper()
	packed, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	f, err := fs.Create(filepath.Join("data", strings.TrimSuffix(filepath.Base(file), ".gz")))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(data, 0); err != nil {
		t.Fatal(err)
	}
}
