package node

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

func TestDelayLengthensEachSync(t *testing.T) {
	const delay = 20 * time.Millisecond
	file, err := delaySyncs(wal.OS, delay).Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for range 2 {
		began := time.Now()
		if err := file.Sync(); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took < delay {
			t.Errorf("the sync took %v, want at least %v", took, delay)
		}
	}
}
