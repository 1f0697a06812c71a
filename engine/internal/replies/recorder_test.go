package replies

import (
	"bytes"
	"math"
	"strings"
	"testing"
)

func newRecorder() *Recorder { return &Recorder{Reply: Discarder{}, BytesMax: math.MaxInt} }

// Replaying a recorded reply into another recorder must reproduce the same bytes, whatever the chunk size of the
// replay.
func TestReplayIsIndependentOfChunkSize(t *testing.T) {
	want := newRecorder()
	for _, n := range []int64{0, 1, -1, 63, 64, -64, -65, 300, math.MaxInt64, math.MinInt64} {
		want.Int(n)
		want.Double(float64(n))
		want.Array(int(uint8(n)))
		want.BulkString(strings.Repeat("x", int(uint8(n))))
		want.Null()
	}
	for _, partBytes := range []int{1, 7, 100, len(want.Recorded), 1 << 20} {
		got := newRecorder()
		for rest := want.Recorded; len(rest) > 0; {
			const pieceMax = 260
			before := len(rest)
			rest = PlayPart(rest, partBytes, got)
			if played := before - len(rest); played < min(partBytes, before) || played > partBytes+pieceMax {
				t.Fatalf("a part of %d bytes has %d", partBytes, played)
			}
		}
		if !bytes.Equal(got.Recorded, want.Recorded) {
			t.Errorf("parts of %d bytes give another reply", partBytes)
		}
	}
}
