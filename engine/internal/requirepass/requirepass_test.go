package requirepass

import (
	"reflect"
	"strconv"
	"testing"
)

func TestHistoryKeepsOnlyTheLatestPasswords(t *testing.T) {
	var h History
	for i := range formerMax + 1 {
		h.Record([]string{strconv.Itoa(i)}, []string{strconv.Itoa(i + 1)}, uint64(i+1), "")
	}
	for hash, want := range map[string]bool{"0": true, "1": false, strconv.Itoa(formerMax): false} {
		if got := h.Accepts(Proposal{Hash: hash, Condition: IfNew}, []string{"current"}, true); got != want {
			t.Errorf("password %s is accepted: %v, want %v", hash, got, want)
		}
	}
}

func TestCopyOfHistoryDoesNotChange(t *testing.T) {
	var h History
	h.Record([]string{"a", "b"}, []string{"c"}, 1, "")
	kept, want := h, h.Encode()
	h.Record([]string{"c"}, []string{"a"}, 2, "node")
	if got := kept.Encode(); string(got) != string(want) {
		t.Errorf("the copy is %q after a change of the original, want %q", got, want)
	}
}

func TestDecodeReadsOnlyWholeHistories(t *testing.T) {
	h := History{OnlyProposals: true}
	h.Record([]string{""}, []string{"a"}, 7, "")
	h.Record([]string{"a"}, []string{"b"}, 300, "node")
	data := h.Encode()
	if got, ok := Decode(data); !ok || !reflect.DeepEqual(got, h) {
		t.Errorf("Decode = %+v, %v, want %+v", got, ok, h)
	}
	for n := range data {
		if _, ok := Decode(data[:n]); ok {
			t.Errorf("Decode accepts the first %d of %d bytes", n, len(data))
		}
	}
	if _, ok := Decode(append([]byte{version + 1}, data[1:]...)); ok {
		t.Error("Decode accepts a newer version")
	}
}
