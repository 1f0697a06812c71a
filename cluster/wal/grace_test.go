package wal

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// countingFS counts the bytes that are written to the files that it creates.
type countingFS struct {
	FS
	written *int
}

type countingFile struct {
	File
	written *int
}

func (c countingFS) Create(name string) (File, error) {
	f, err := c.FS.Create(name)
	return countingFile{f, c.written}, err
}

func (f countingFile) WriteAt(p []byte, off int64) (int, error) {
	*f.written += len(p)
	return f.File.WriteAt(p, off)
}

func (f countingFile) Allocate(from, to int64) error { return Allocate(f.File, from, to) }

func appendSynced(l *Log, index uint64, data string) error {
	return l.StartWrite([]Update{{Group: 1, Entries: []*raftpb.Entry{entry(index, 1, data)}}}, true).Finish()
}

func TestLargeEntriesAreWrittenOnce(t *testing.T) {
	written, dir := 0, t.TempDir()
	opt := Options{GraceBytes: 1 << 20, SegmentBytes: 8 << 20}
	l, _, err := Open(countingFS{OS, &written}, dir, opt)
	must(t, err)
	if l.cannotAllocate {
		must(t, l.Close())
		t.Skip("this file system cannot allocate space without writing it")
	}
	const entries, size = 40, 500_000
	for i := range uint64(entries) {
		must(t, appendSynced(l, i+1, strings.Repeat("x", size)))
	}
	must(t, l.Close())
	if written > entries*size*11/10 {
		t.Errorf("%d bytes were written for %d", written, entries*size)
	}
	l, found, err := Open(OS, dir, opt)
	must(t, err)
	must(t, l.Close())
	if found.Groups[0].Last != entries || found.TornFile != "" || found.Segments != 3 {
		t.Errorf("found %+v", found)
	}
}

func TestReservedSpaceAcceptsEntriesOnAFullDisk(t *testing.T) {
	for name, fs := range map[string]FS{"allocated": OS, "zeros": NewMemFS()} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			quota, err := NewQuota(fs, dir, 1<<30)
			must(t, err)
			l, _, err := Open(quota, dir, Options{GraceBytes: 32 << 10, ExtendBytes: 8 << 10, ReserveBytes: 4 << 10})
			must(t, err)
			data, last, inGrace := strings.Repeat("x", 2000), uint64(1), 0
			must(t, appendSynced(l, last, data))
			quota.SetMax(1)
			for ; last < 100; last++ {
				if err = appendSynced(l, last+1, data); err != nil {
					break
				} else if l.IsLow() {
					inGrace++
				}
			}
			if !errors.Is(err, ErrNoSpace) || inGrace < 15 || !l.IsExhausted() {
				t.Fatalf("%d entries in the grace, exhausted %v: %v", inGrace, l.IsExhausted(), err)
			}
			must(t, l.Append([]Update{{Group: 1, HardState: hard(2, 1, 1)}}))
			quota.SetMax(0)
			must(t, l.StartWrite(nil, false).Finish())
			if l.IsLow() {
				t.Error("the disk has space, and the log is still low")
			}
			must(t, appendSynced(l, last+1, data))
			must(t, l.Close())
		})
	}
}

// While a Write runs in the background, the log shows its old state until Finish, and any other change waits for the
// Write.
func TestBackgroundWriteIsInvisibleUntilFinish(t *testing.T) {
	opt := Options{SegmentBytes: 16 << 10, ExtendBytes: 4 << 10, ReserveBytes: 1, TailBytes: 1}
	l, _, err := Open(NewMemFS(), "d", opt)
	must(t, err)
	data := strings.Repeat("x", 3000)
	must(t, appendSynced(l, 1, data))
	for last := uint64(1); last < 30; last += 2 {
		w := l.StartWrite([]Update{
			{Group: 1, Entries: []*raftpb.Entry{entry(last+1, 1, data)}},
			{Group: 1, Entries: []*raftpb.Entry{entry(last+2, 1, data)}},
		}, true)
		ran := make(chan struct{})
		go func() { w.Run(); close(ran) }()
		got, _ := l.Storage(1).LastIndex()
		first, err := l.Storage(1).Entries(1, 2, 1)
		if err != nil || string(first[0].GetData()) != data || got != last {
			t.Fatalf("the log ends at %d instead of %d: %v", got, last, err)
		}
		must(t, l.SetMeta(1, []byte("meta")))
		<-ran
		must(t, w.Finish())
	}
	must(t, l.Close())
}
