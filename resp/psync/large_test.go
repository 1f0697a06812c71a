package psync

import (
	"bytes"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Large arguments get buffers of their own, which must change neither the commands nor their offsets.
func TestLargeArgumentsPreserveCommandsAndOffsets(t *testing.T) {
	a, b := strings.Repeat("abc", 500_000), strings.Repeat("de", 100_000)
	commands := [][]string{{"SET", "k", a, "PXAT", "1"}, {"PING"}, {"MSET", "a", b, "b", a}, {"SET", "k", b}, {"PING"}}
	var stream []byte
	var ends []int64
	for _, words := range commands {
		stream = client.AppendCommand(stream, words...)
		ends = append(ends, int64(len(stream)))
	}
	addr, _ := fakeSource(t, map[string]string{"PSYNC": "+CONTINUE\r\n" + string(stream), "INFO": "-NOPERM no\r\n"})
	l, err := dial(t, addr, "id", 0)
	if err != nil {
		t.Fatal(err)
	}
	for i, words := range commands {
		args, err := l.Next()
		if err != nil || string(bytes.Join(args, []byte(" "))) != strings.Join(words, " ") || l.Offset != ends[i] {
			t.Fatalf("command %d: %.20q at offset %d, want %d; error: %v", i, args, l.Offset, ends[i], err)
		}
	}
}
