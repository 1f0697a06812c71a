package binread

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
)

func TestReadsWholeInputAndFailsOnAnyPrefix(t *testing.T) {
	long := strings.Repeat("x", windowBytes+1)
	data := binary.LittleEndian.AppendUint32([]byte{7}, 1<<31)
	data = binary.LittleEndian.AppendUint64(data, 1<<63)
	data = append(binary.AppendUvarint(data, uint64(len(long))), long...)
	data = append(binary.AppendUvarint(data, 300), 2, 'a', 'b')
	for cut := range len(data) + 1 {
		if cut > 20 && cut < len(data)-20 {
			continue
		}
		for _, r := range []Reader{{Rest: data[:cut]}, From(bytes.NewReader(data), cut)} {
			isRight := r.Byte() == 7 && r.Uint32() == 1<<31 && r.Uint64() == 1<<63 && r.Text() == long &&
				r.Uvarint() == 300 && string(r.Bytes()) == "ab"
			if isWhole := cut == len(data); isRight != isWhole || r.Failed == isWhole || r.Left() != 0 {
				t.Errorf("%d of %d bytes: right %v, failed %v, %d left", cut, len(data), isRight, r.Failed, r.Left())
			}
		}
	}
}

func TestCountIsBoundedByTheInput(t *testing.T) {
	for size, want := range map[int]int{2: 2, 3: 0} {
		r := Reader{Rest: []byte{2, 0, 0, 0, 0}}
		if n := r.Count(size); n != want || r.Failed != (want == 0) {
			t.Errorf("items of %d bytes: got %d, failed %v", size, n, r.Failed)
		}
	}
}
