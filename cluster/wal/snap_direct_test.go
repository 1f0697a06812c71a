package wal

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// The sizes lie just before, at and just after the boundaries of snapshot blocks and of the aligned pieces of direct
// I/O.
func TestSnapshotsOnTheRealDisk(t *testing.T) {
	st, _, err := OpenSnaps(OS, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	conf := &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
	data := make([]byte, 3*directPiece+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // ChaCha8.Read never fails.
	twoPieces := 2*directPiece - int(SnapFileBytes(conf, 2*directPiece)-2*directPiece)
	for i, size := range []int{0, snapBlock, twoPieces - 1, twoPieces, twoPieces + 1, len(data)} {
		w, err := st.Create(1, 1, uint64(i+1), conf)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(data[:size]); err != nil {
			t.Fatal(err)
		}
		info, err := w.Finish()
		if want := SnapFileBytes(conf, int64(size)); err != nil || info.FileBytes != want {
			t.Fatalf("%d bytes: the file has %d, want %d: %v", size, info.FileBytes, want, err)
		}
		r, err := st.Open(info)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(r)
		r.Close()
		if err != nil || !bytes.Equal(got, data[:size]) {
			t.Errorf("%d bytes: read %d: %v", size, len(got), err)
		}
	}
}
