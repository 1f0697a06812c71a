package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// flipStep is the distance between flipped bytes in a short run. It is prime, so that the flips hit every field of a
// record.
const flipStep = 1009

func stepOfFlips() int64 {
	if tier.IsSoak() {
		return 1
	}
	return tier.Sample[int64](3001, flipStep) // 3001 is also prime.
}

// bigLog writes a log of 1 MiB in 16 segments, and kills its process. It returns the disk, the names and used sizes of
// the segments, and the offset at which the last append begins.
func bigLog(t *testing.T, mark bool) (m *MemFS, names []string, used map[string]int64, last int64) {
	t.Helper()
	m = NewMemFS()
	l, _, err := Open(m, "d", Options{SegmentBytes: 64 << 10, ExtendBytes: 16 << 10, ReserveBytes: 256, TailBytes: 1, Rand: counter()})
	must(t, err)
	must(t, l.SetMeta(NodeMeta, []byte("who the node is")))
	for i := uint64(1); l.diskBytes() < 1<<20; i++ {
		last = l.active().used
		data := strings.Repeat(fmt.Sprint(i, " "), int(i*37%500))
		must(t, l.Append([]Update{{Group: uint32(i % 2), Entries: []*raftpb.Entry{entry((i+1)/2, 1+i/100, data)}, HardState: hard(1+i/100, i%3, (i+1)/2)}}))
		must(t, l.Sync())
	}
	if mark {
		must(t, l.Mark())
		must(t, l.Mark()) // A second call must be harmless.
	}
	used = map[string]int64{}
	for _, s := range l.segs {
		names, used[s.name] = append(names, s.name), s.used
	}
	m.Kill()
	return m, names, used, last
}

// replayed replays the log in m without repairing anything, and returns the log's contents.
func replayed(m *MemFS) (string, error) {
	l := &Log{fs: m, dir: "d", groups: map[uint32]*group{}}
	l.opt.setDefaults()
	if err := (&replay{l: l, open: m.OpenRead}).run(); err != nil {
		return "", err
	}
	return observe(l)
}

// replayedSegment replays only the oldest segment in m, which may lack the earlier segments of its log. It returns the
// encoded state after the segment's last record.
func replayedSegment(m *MemFS) (string, error) {
	l := &Log{fs: m, dir: "d", groups: map[uint32]*group{}}
	l.opt.setDefaults()
	rp := &replay{l: l, open: m.OpenRead}
	if err := rp.list(); err != nil {
		return "", err
	}
	if err := rp.segment(0); err != nil {
		return "", err
	}
	return string(l.encodeCheckpoint()), nil
}

// flips counts the flipped bytes by their effect: reported as corruption, harmless, or truncating the log.
type flips struct{ damaged, same, cut int }

// flip flips every step-th byte of a file from first to end, one at a time, and calls recover after each flip. recover
// must report corruption or return the original contents, except at offsets for which lost returns true.
func (f *flips) flip(t *testing.T, m *MemFS, name string, first, end, step int64, recover func(*MemFS) (string, error), lost func(off int64) bool) {
	want, err := recover(m)
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	for off := first; off < end; off += step {
		mask := byte(1 << (off % 8))
		must(t, m.Corrupt(name, off, mask))
		switch got, err := recover(m); {
		case err != nil:
			checkNamed(t, name, off, err)
			f.damaged++
		case got == want:
			f.same++
		case !lost(off):
			t.Errorf("%s byte %d: the log opens and holds something else", name, off)
		default:
			f.cut++
		}
		must(t, m.Corrupt(name, off, mask))
	}
}

// The bytes of a 1 MiB log are flipped in turn. Each flip must be reported as corruption or have no effect. The
// exception is the last append if Mark was not called after it, because a flip there looks like a torn write. To save
// time, most flips are checked by replaying only their segment, and a sample by replaying the whole log.
func TestByteFlipsInLargeLogAreDetectedOrHarmless(t *testing.T) {
	tier.Medium(t)
	for _, mark := range []bool{true, false} {
		m, names, used, last := bigLog(t, mark)
		var mu sync.Mutex
		var sum flips
		inParallel(func(worker, workers int64) {
			var f flips
			whole := m.Clone()
			for i := int(worker); i < len(names); i += int(workers) {
				name := names[i]
				lost := func(off int64) bool { return !mark && i+1 == len(names) && off >= last }
				part := m.Clone()
				for k := range names {
					if k < i || k > i+1 {
						must(t, part.Remove(names[k]))
					}
				}
				f.flip(t, part, name, 0, used[name], stepOfFlips(), replayedSegment, lost)
				f.flip(t, whole, name, int64(i), used[name], 8*flipStep+1, replayed, lost)
			}
			mu.Lock()
			defer mu.Unlock()
			sum.damaged, sum.same, sum.cut = sum.damaged+f.damaged, sum.same+f.same, sum.cut+f.cut
		})
		if sum.damaged == 0 {
			t.Error("no flip was noticed")
		}
		t.Logf("mark %v: %d flips named as damage, %d without effect, %d in the last append cut it", mark, sum.damaged, sum.same, sum.cut)
	}
}

// checkNamed checks that the error says where the damage is.
func checkNamed(t *testing.T, name string, off int64, err error) {
	t.Helper()
	var d *DamageError
	var v *VersionError
	if !errors.As(err, &d) && !errors.As(err, &v) || d != nil && (d.File == "" || d.Reason == "") {
		t.Errorf("%s byte %d: %v", name, off, err)
	}
}

// inParallel runs f on every processor.
func inParallel(f func(worker, workers int64)) {
	var wg sync.WaitGroup
	n := int64(runtime.GOMAXPROCS(0))
	for i := range n {
		wg.Go(func() { f(i, n) })
	}
	wg.Wait()
}

// The bytes of a 1 MiB snapshot are flipped in turn. A reader may return a correct prefix of the data, and must then
// report the corruption.
func TestByteFlipsInLargeSnapshotAreDetected(t *testing.T) {
	tier.Medium(t)
	m := NewMemFS()
	st, _, err := OpenSnaps(m, "s", counter())
	must(t, err)
	info, data := writeSnap(t, st, 1, 3, 77, 1<<20)
	inParallel(func(worker, workers int64) {
		c := m.Clone()
		st, _, err := OpenSnaps(c, "s", counter())
		must(t, err)
		buf := make([]byte, 64<<10)
		for off := worker; off < info.FileBytes; off += workers {
			if off/workers%stepOfFlips() != 0 {
				continue
			}
			mask := byte(1 << (off % 8))
			must(t, c.Corrupt(info.Path, off, mask))
			err := readPrefix(st, info, data, buf)
			var v *VersionError
			if !IsDamage(err) && !errors.As(err, &v) {
				t.Errorf("byte %d: %v", off, err)
			}
			must(t, c.Corrupt(info.Path, off, mask))
		}
	})
}

func readPrefix(st *SnapStore, info SnapInfo, data, buf []byte) error {
	r, err := st.Open(info)
	if err != nil {
		return err
	}
	defer r.Close()
	for at := 0; ; {
		n, err := r.Read(buf)
		if !bytes.Equal(buf[:n], data[at:at+n]) {
			return fmt.Errorf("wrong bytes were handed out before %d", at+n)
		}
		at += n
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// Flipped bytes must also be detected in the files that the first version of the format wrote (testdata/v1).
func TestByteFlipsInGoldenFilesAreDetectedOrHarmless(t *testing.T) {
	m := NewMemFS()
	must(t, m.MkdirAll("d"))
	list, err := os.ReadDir(filepath.Join("testdata", "v1"))
	must(t, err)
	for _, e := range list {
		b, err := os.ReadFile(filepath.Join("testdata", "v1", e.Name()))
		must(t, err)
		f, err := m.Create(filepath.Join("d", e.Name()))
		must(t, err)
		_, err = f.WriteAt(b, 0)
		must(t, err)
	}
	want, err := replayed(m)
	must(t, err)
	step := min(stepOfFlips(), 7)
	damaged := 0
	for _, e := range list {
		name := filepath.Join("d", e.Name())
		size := int64(len(readAll(t, m, name)))
		for off := int64(0); off < size; off += step {
			must(t, m.Corrupt(name, off, 1<<(off%8)))
			rep, err := Check(m, "d")
			must(t, err)
			if got, err := replayed(m); err == nil && got != want {
				t.Errorf("%s byte %d: the log opens and holds\n%s", name, off, got)
			}
			if rep.Damaged() {
				damaged++
			} else if strings.HasPrefix(e.Name(), "snap-") {
				t.Errorf("%s byte %d: not noticed", name, off)
			}
			must(t, m.Corrupt(name, off, 1<<(off%8)))
		}
	}
	if damaged == 0 {
		t.Error("no flip was noticed")
	}
}
