package pieces

import "testing"

func TestReserveCopiesInPieces(t *testing.T) {
	const elementBytes = 8
	var s []int64
	for i := range int64(2 << 20) {
		calls, before := 0, cap(s)
		s = Reserve(s, 1, func(int) { calls++ })
		bytes := len(s) * elementBytes
		switch {
		case cap(s) == len(s) && bytes > pieceBytes:
			t.Fatalf("the append has to copy %d bytes", bytes)
		case cap(s) != before && (calls < bytes/pieceBytes || cap(s) > before+before/4):
			t.Fatalf("growth from %d to %d elements with %d calls", before, cap(s), calls)
		}
		s = append(s, i)
	}
	for i, got := range s {
		if got != int64(i) {
			t.Fatalf("element %d is %d", i, got)
		}
	}
	if s = Reserve(s, 3*len(s), func(int) {}); cap(s) < 4*len(s) {
		t.Errorf("room for %d elements, want %d", cap(s), 4*len(s))
	}
}
