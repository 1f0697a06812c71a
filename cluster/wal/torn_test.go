package wal

import (
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// payloads lists data for entries. Some of them contain whole sectors of zeros, which look like unwritten sectors.
var payloads = []string{
	"short",
	strings.Repeat("value ", 150),
	strings.Repeat("\x00", 1500),
	strings.Repeat("value ", 100) + strings.Repeat("\x00", 1100) + "value",
	strings.Repeat("\x00", 700) + "\x01",
}

// lastAppend writes a log of two appends. The second append has several records, and place (0 to 63) selects its
// position within a sector. The results are the disk after and before the second append, and that append's file and
// byte range.
func lastAppend(t *testing.T, place int, payload string) (m, before *MemFS, name string, from, to int64) {
	t.Helper()
	m = NewMemFS()
	l, _, err := Open(m, "d", Options{SegmentBytes: 64 << 10, ExtendBytes: 8 << 10, ReserveBytes: 256, Rand: counter()})
	must(t, err)
	must(t, l.Append([]Update{
		{Group: 1, Entries: []*raftpb.Entry{entry(1, 1, strings.Repeat("p", 8*place+1))}, HardState: hard(1, 2, 1)},
		{Group: 2, HardState: hard(1, 3, 0)},
	}))
	must(t, l.Sync())
	before, from = m.Clone(), l.active().used
	must(t, l.Append([]Update{
		{Group: 1, Entries: []*raftpb.Entry{entry(2, 1, payload), entry(3, 1, "")}, HardState: hard(2, 2, 2)},
		{Group: 2, Entries: []*raftpb.Entry{entry(1, 1, "of another group")}, HardState: hard(2, 3, 1)},
	}))
	m.Kill()
	return m, before, l.active().name, from, l.active().used
}

// replayOf replays the log in m without repairing anything.
func replayOf(m *MemFS) (*replay, error) {
	rp := &replay{l: &Log{fs: m, dir: "d", groups: map[uint32]*group{}}, open: m.OpenRead}
	rp.l.opt.setDefaults()
	return rp, rp.run()
}

// The power fails during an append, with every possible subset of its sectors on the disk. The append was never
// acknowledged, so the log must not report a possible loss, unless the payload itself has a sector of zeros.
func TestUnfinishedAppendLosesNothing(t *testing.T) {
	unclear := 0
	for place := range 64 {
		for _, payload := range payloads {
			m, before, name, from, to := lastAppend(t, place, payload)
			written := readAll(t, m, name)
			first, sectors := from/sectorBytes, (to-1)/sectorBytes-from/sectorBytes+1
			for kept := range 1 << sectors {
				c := before.Clone()
				f, err := c.Open(name)
				must(t, err)
				for i := range sectors {
					if kept>>i&1 != 0 {
						at := (first + i) * sectorBytes
						_, err := f.WriteAt(written[at:at+sectorBytes], at)
						must(t, err)
					}
				}
				rp, err := replayOf(c)
				must(t, err)
				if rp.rec.Torn == nil {
					continue
				}
				unclear++
				if rp.rec.TornOffset != from || !isSparse([]byte(payload), from+recordHeader) {
					t.Fatalf("payload %.10q at %d, sectors %b of %d kept: %v may be lost", payload, from, kept, sectors, rp.rec.Torn)
				}
			}
		}
	}
	if unclear == 0 {
		t.Error("no sector of zeros was unclear")
	}
}

// A byte of the last append is corrupted. The append may have been synced and acknowledged, so Recovered.Torn must
// cover every entry and term that the log has lost.
func TestCorruptedLastAppendIsReportedAsAPossibleLoss(t *testing.T) {
	step := tier.Sample[int64](47, 11)
	if testmain.IsLong() {
		step = 1
	}
	lost := 0
	for place := range 64 {
		for _, payload := range payloads {
			m, _, name, from, to := lastAppend(t, place, payload)
			for off := from + int64(place)%step; off < to; off += step {
				must(t, m.Corrupt(name, off, 0xff))
				rp, err := replayOf(m)
				must(t, err)
				for id, last := range map[uint32]uint64{1: 3, 2: 1} {
					g, torn := rp.l.groups[id], rp.rec.Torn[id]
					if g.last < last && torn.Less(End{1, last}) || g.hard.term < 2 && torn.Less(End{2, 0}) {
						t.Fatalf("payload %.10q at %d, byte %d: group %d ends at %d, and lost %v", payload, from, off, id, g.last, torn)
					}
				}
				lost += len(rp.rec.Torn)
				must(t, m.Corrupt(name, off, 0xff))
			}
		}
	}
	if lost == 0 {
		t.Error("nothing was lost")
	}
}

// Every Open reports the possible loss until the next sync, because only then has the node stored its own record of the
// loss.
func TestCorruptLastAppendIsReportedUntilNextSync(t *testing.T) {
	m, _, name, from, _ := lastAppend(t, 5, payloads[1])
	must(t, m.Corrupt(name, from+100, 1))
	if rep, err := Check(m, "d"); err != nil || !rep.TornDamaged {
		t.Errorf("check: %+v, %v", rep, err)
	}
	open := func(lost bool) *Log {
		t.Helper()
		l, rec, err := Open(m, "d", Options{})
		must(t, err)
		if (rec.Torn != nil) != lost {
			t.Fatalf("lost: %v", rec.Torn)
		}
		return l
	}
	open(true)
	m.Kill()
	l := open(true)
	must(t, l.SetMeta(NodeMeta, []byte("noted")))
	must(t, l.Sync())
	m.Kill()
	open(false)
}
