package keyspace

import (
	"bytes"
	"testing"
)

// A value that grows in small steps keeps its contents, and is reallocated only after it has grown by an eighth.
func TestGrowingValueMovesRarely(t *testing.T) {
	s, key, want := New([4]uint64{1, 2, 3, 4}), []byte("k"), make([]byte, roomyMin)
	s.Set(key, want, SetOptions{Encoding: 1, Version: 1, DeadlineMs: 5})
	moves, at := 0, new(byte)
	for version := uint64(2); len(want) < valueInlineMax+200; version++ {
		want = append(want, make([]byte, 100)...)
		b, _ := s.Extend(key, len(want), 1, version)
		if !bytes.Equal(b, want) || s.DataBytes() != recordOverhead+len(key)+len(want) {
			t.Fatalf("at %d bytes: other content, or %d bytes are accounted", len(want), s.DataBytes())
		}
		b[len(b)-1], want[len(b)-1] = 7, 7
		if &b[0] != at {
			moves, at = moves+1, &b[0]
		}
	}
	if moves > 37 { // The value grows 64-fold, and (9/8)^36 > 64.
		t.Errorf("the value moved %d times", moves)
	}
}
