package psync

import (
	"bytes"
	"io"
	"os"
	"sync"
	"testing"
)

func TestDrainedSpoolShrinksOnlyWhileNothingWaits(t *testing.T) {
	const backlog = spoolStep + 2*spoolKept
	file, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	s := &spool{file: file, max: 2 * backlog}
	s.changed = sync.NewCond(&s.mu)
	s.wait = func(*sync.Cond) { s.err = io.EOF }
	drain := func(want []byte, wantSize int64) {
		t.Helper()
		if got, err := io.ReadAll(s); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("read %d bytes, want %d: %v", len(got), len(want), err)
		}
		if size, err := file.Seek(0, io.SeekEnd); err != nil || size != wantSize {
			t.Fatalf("the file has %d bytes, want %d: %v", size, wantSize, err)
		}
		s.err = nil
	}

	for _, stream := range [][]byte{make([]byte, backlog), []byte("next")} {
		s.receive(bytes.NewReader(stream))
		drain(stream, backlog)
	}
	drain(nil, 0)
}
