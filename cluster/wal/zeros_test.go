package wal

import "testing"

// largestWriteFile records the size of its largest write.
type largestWriteFile struct {
	File
	largest int
}

func (f *largestWriteFile) WriteAt(p []byte, off int64) (int, error) {
	f.largest = max(f.largest, len(p))
	return f.File.WriteAt(p, off)
}

func TestPreallocatedZerosAreWrittenInSmallPieces(t *testing.T) {
	l, _, err := Open(NewMemFS(), "d", Options{})
	must(t, err)
	s := l.active()
	file := &largestWriteFile{File: s.file}
	s.file, s.filled, l.cannotAllocate = file, 0, false // as if the space had been allocated without writing it
	must(t, appendSynced(l, 1, "x"))
	if file.largest != zerosPieceBytes || s.filled < l.opt.ExtendBytes {
		t.Errorf("zeros reach offset %d, in writes of up to %d bytes", s.filled, file.largest)
	}
	must(t, l.Close())
}
