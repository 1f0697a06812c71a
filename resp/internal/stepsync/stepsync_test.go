package stepsync

import (
	"errors"
	"io"
	"testing"
)

func TestLargeFileIsSyncedInSteps(t *testing.T) {
	const writesPerSync = 8
	failure := errors.New("the sync has failed")
	w := &syncingWriter{to: io.Discard, sync: func() error { return failure }}
	piece := make([]byte, syncBytes/writesPerSync)

	for i := 1; i <= 3*writesPerSync; i++ {
		_, err := w.Write(piece)
		if wantsSync := i%writesPerSync == 0; errors.Is(err, failure) != wantsSync {
			t.Errorf("write %d returns %v; want the result of a sync: %v", i, err, wantsSync)
		}
	}
}
