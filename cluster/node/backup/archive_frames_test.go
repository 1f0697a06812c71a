package backup

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/backup/internal/seal"
)

// orders returns about size bytes of JSON documents. The same seed gives the same documents.
func orders(seed uint64, size int) (b []byte) {
	r := rand.New(rand.NewPCG(seed, 1))
	for len(b) < size {
		b = fmt.Appendf(b, `{"customer":%d,"status":"delivered","session":"%x"}`, r.IntN(1e6), r.Uint64())
	}
	return b
}

// mergeFrames merges one frame for each pass. It returns the size of the result to that of a single frame, and whether
// the frames were reused.
func mergeFrames(t *testing.T, m *frameMerger, pass func(i uint64) []byte) (excess float64, isReused bool) {
	t.Helper()
	var plain, frames []byte
	for i := range uint64(4) {
		plain = append(plain, pass(i)...)
		frames = seal.AppendFrame(frames, pass(i))
	}
	merged, err := m.merge(frames, 4, len(plain))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := seal.AppendPlain(nil, merged); err != nil || !bytes.Equal(got, plain) {
		t.Fatalf("%d bytes are merged into %d: %v", len(plain), len(got), err)
	}
	return float64(len(merged)) / float64(len(seal.AppendFrame(nil, plain))), bytes.Equal(merged, frames)
}

func TestFramesAreReusedUnlessThatWastesSpace(t *testing.T) {
	large := func(i uint64) []byte { return orders(i, 32<<10) }
	tiny := func(i uint64) []byte { return orders(i, 100) }
	repeated := func(uint64) []byte { return large(0) }
	compressible := func(uint64) []byte { return bytes.Repeat(orders(0, 1000), 30) }
	for name, test := range map[string]struct {
		before, pass func(uint64) []byte
		isReused     bool
	}{
		"large frames":                   {large, large, true},
		"tiny frames":                    {tiny, tiny, false},
		"repeated values":                {repeated, repeated, false},
		"the writes slow down":           {large, tiny, false},
		"the values become more uniform": {large, compressible, false},
	} {
		var m frameMerger
		mergeFrames(t, &m, test.before)
		if excess, isReused := mergeFrames(t, &m, test.pass); isReused != test.isReused || excess > 1.25 {
			t.Errorf("%s: reused is %v, with %.2f times the size of one frame", name, isReused, excess)
		}
	}

	// The sizes of the frames do not show that the values have begun to repeat.
	var m frameMerger
	mergeFrames(t, &m, large)
	for range reusesMax {
		mergeFrames(t, &m, repeated)
	}
	if _, isReused := mergeFrames(t, &m, repeated); isReused {
		t.Errorf("a measurement is still used after %d merges", reusesMax)
	}
}

// A backup compresses each file as one stream, as the archive of version 0.15 does.
func TestReusedFramesFollowStreamedFiles(t *testing.T) {
	d, to := newTestNode(t, 1, nil), writerOf(t, withKeys(t, t.TempDir(), newTestKey(t)))
	d.write("SET", "streamed", "1")
	copyAll(t, &copier{node: d, to: to})

	a := newArchiveIn(t, d, to)
	var index uint64
	for i := range uint64(2 * mergeParts) {
		index, _ = d.write("SET", "framed", string(orders(i, 32<<10)))
		a.steps()
	}
	if len(a.parts) != 2 || a.frameMergers[0].reusesLeft != reusesMax-1 {
		t.Fatalf("%d files remain, after the merges %+v", len(a.parts), a.frameMergers[0])
	}
	expectVerdict(t, to, CheckOptions{}, good, "2 keys")
	expectKeys(t, to, selection{at: pointInTime{index: index - 1}}, "framed streamed")
}

func TestCorruptedMemoryReplacesNoStoredFile(t *testing.T) {
	for _, keys := range [][]testKey{nil, {newTestKey(t)}} {
		d, to := newTestNode(t, 1, nil), writerOf(t, withKeys(t, t.TempDir(), keys...))
		a := newArchiveIn(t, d, to)
		for len(a.parts) < mergeParts-1 {
			a.count(d, 1)
		}
		corrupted := a.parts[3]
		corrupted.body[len(corrupted.body)-1] ^= 1

		d.write("SET", "last", "1")
		if err := a.step(t.Context()); err == nil || !strings.Contains(err.Error(), corrupted.name()) {
			t.Errorf("the merge ends with %v", err)
		}
		a.steps()
		stored, err := to.List(t.Context())
		if !slices.ContainsFunc(stored, func(s Stored) bool { return s.Name == corrupted.name() }) {
			t.Errorf("%s is gone: %v", corrupted.name(), err)
		}
		expectVerdict(t, to, CheckOptions{}, good, "2 keys")
	}
}
