package core

import (
	"bytes"
	"testing"
)

func TestPendingCommandsAgainstOneSlice(t *testing.T) {
	r := testRand(t)
	var p pendingCommands
	for range 10 {
		var want []byte
		lengths := []int{0} // that a savepoint may have seen
		for i := range r.IntN(600) {
			if r.IntN(100) == 0 {
				lengths = lengths[:1+r.IntN(len(lengths))]
				want = want[:lengths[len(lengths)-1]]
				p.truncate(len(want))
			}
			command := bytes.Repeat([]byte{byte(i)}, 1+r.IntN(32<<10))
			p.last, want = append(p.open(), command...), append(want, command...)
			if lengths = append(lengths, len(want)); p.len() != len(want) || cap(p.last) > 2*pendingPieceBytes {
				t.Fatalf("%d bytes, want %d; the last piece has room for %d", p.len(), len(want), cap(p.last))
			}
		}
		log := FeedLog{size: int64(len(want))}
		if p.moveTo(&log); !bytes.Equal(bytes.Join(log.blocks, nil), want) || p.len() != 0 {
			t.Fatalf("the log has other bytes than the %d that were appended, or %d are left", len(want), p.len())
		}
	}
}
