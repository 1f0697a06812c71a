package wal

import (
	"bytes"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
)

var syncedPath = filepath.Join("d", syncedName)

// shortenedLog returns the disk of a killed log that lacks the last bytes of its last synced record.
func shortenedLog(t *testing.T) *MemFS {
	t.Helper()
	m := NewMemFS()
	l, _ := smallLog(t, m, true)
	l.SetNote([]byte("note"))
	run, done := l.StartSync()
	must(t, done(run()))

	must(t, l.active().file.Truncate(l.synced-8))
	m.Kill()
	return m
}

func TestLostEndIsReportedUntilAccepted(t *testing.T) {
	m := shortenedLog(t)
	opt := smallOptions()
	opt.CanCatchUp = func(_, note []byte) bool { return string(note) == "note" }
	r := rand.New(rand.NewPCG(1, 1))

	for _, accepts := range []bool{false, false, true} {
		l, found, err := Open(m, "d", opt)
		must(t, err)
		if found.LostEnd == nil || found.LostEnd.Term != 4 {
			t.Fatalf("the lost end is %+v, want term 4", found.LostEnd)
		}
		must(t, l.SetMeta(NodeMeta, []byte("this record passes the former end")))
		must(t, l.Sync())
		if accepts {
			must(t, l.AcceptLostEnd())
		}
		m.Crash(r)
	}

	_, _, err := Open(m, "d", smallOptions())
	must(t, err)
}

func TestReadersReportALostEndWithItsRemedy(t *testing.T) {
	m := shortenedLog(t)
	report, err := Check(m, "d")
	must(t, err)
	_, readErr := OpenRead(m, "d")
	_, _, openErr := Open(m, "d", smallOptions())
	for _, err := range []error{report.LogError, readErr, openErr} {
		if !IsDamage(err) || !strings.Contains(err.Error(), "delete "+syncedPath) {
			t.Errorf("the error is %v", err)
		}
	}

	must(t, m.Remove(syncedPath))
	_, err = OpenRead(m, "d")
	must(t, err)
}

// An older version does not update the file with the synced position when it extends or replaces the log. Open must
// therefore replace an outdated or invalid file, instead of reporting a lost end.
func TestUnusableSyncedFileIsReplaced(t *testing.T) {
	m := NewMemFS()
	l, _ := smallLog(t, m, false)
	must(t, l.Close())
	ahead := position{seq: 99}
	invalid := (&syncedState{log: l.id, end: ahead}).encode(nil)
	invalid[32]++

	for name, contents := range map[string][]byte{
		"empty":          nil,
		"zeroed":         make([]byte, syncedHeader),
		"invalid":        invalid,
		"outdated":       (&syncedState{log: l.id, end: position{1, 1 << 20}}).encode(nil),
		"of another log": (&syncedState{log: l.id + 1, end: ahead, isLost: true}).encode(nil),
	} {
		t.Run(name, func(t *testing.T) {
			c := m.Clone()
			f, err := c.Create(syncedPath)
			must(t, err)
			_, err = f.WriteAt(contents, 0)
			must(t, err)

			l, _, err := Open(c, "d", smallOptions())
			must(t, err)
			requireStatedEnd(t, c, l)
		})
	}
}

func requireStatedEnd(t *testing.T, m *MemFS, l *Log) {
	t.Helper()
	stated, err := readSynced(m, "d")
	must(t, err)
	if stated == nil || stated.log != l.id || stated.end != l.end() || stated.isLost {
		t.Fatalf("the file states %+v, and the log ends at %+v", stated, l.end())
	}
}

// refusingFS fails to open the file syncedName while err is set.
type refusingFS struct {
	*MemFS
	err error
}

func (r *refusingFS) Open(name string) (File, error) {
	if name == syncedPath && r.err != nil {
		return nil, r.err
	}
	return r.MemFS.Open(name)
}

func (r *refusingFS) OpenRead(name string) (File, error) {
	if r.err == ErrNoSpace {
		return r.MemFS.OpenRead(name)
	}
	return r.Open(name)
}

func TestLogWorksWhileSyncedFileIsUnwritable(t *testing.T) {
	for _, cause := range []error{ErrNoSpace, fs.ErrPermission} {
		m := NewMemFS()
		smallLog(t, m, false)
		m.Kill()
		disk := &refusingFS{m, cause}
		l, _, err := Open(disk, "d", smallOptions())
		must(t, err)

		disk.err = nil
		must(t, l.SetMeta(NodeMeta, []byte("more")))
		must(t, l.Sync())
		requireStatedEnd(t, m, l)
	}
}

func TestSyncedFileCostsNoSyncAndNoAllocation(t *testing.T) {
	m := NewMemFS()
	l, _ := smallLog(t, m, true)
	before := m.Syncs()
	must(t, l.Sync())
	if syncs := m.Syncs() - before; syncs != 1 {
		t.Errorf("%d syncs, want 1", syncs)
	}
	if n := testing.AllocsPerRun(10, func() { must(t, l.syncedFile.advance(l.end(), l.term)) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func FuzzSyncedFile(f *testing.F) {
	f.Add((&syncedState{log: 1, end: position{2, 3}, term: 4, isLost: true, note: []byte("note")}).encode(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s := decodeSynced(b); s != nil && !bytes.HasPrefix(b, s.encode(nil)) {
			t.Errorf("%x decodes to %+v", b, s)
		}
	})
}
