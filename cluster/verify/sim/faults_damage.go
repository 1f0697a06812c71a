package sim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// damage is a way in which a file is damaged at an offset.
type damage string

const (
	flipByte   damage = "flip a byte"
	cutShort   damage = "cut short"
	zeroEnd    damage = "zero the end"
	deleteFile damage = "delete"
)

// damageDisk kills a process, damages one of its files, and starts the process again.
func damageDisk(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	if len(f.others()) == 1 {
		return p.damageSingleNode(r)
	}
	return f.whenMayLose(p, func() {
		p.crash(false)
		p.damageAnyFile(r)
		p.startDamaged()
	})
}

// whenMayLose runs the callback as soon as the cluster can spare the disk of p, and gives up after calmMost. If
// necessary it ends the other faults, because they rarely leave the cluster in that state.
func (f *faults) whenMayLose(p *proc, do func()) (isApplicable bool) {
	if f.w.mode == Memory || f.w.size < 3 || f.striking {
		return false
	}
	if f.mayLose(p) {
		do()
		return true
	}

	f.endAll()
	end := f.w.now + calmMost
	// No new fault begins before the time f.alone.
	f.alone = end
	f.whenTrue(func() bool { return f.w.now >= end || f.mayLose(p) }, func() {
		if !f.stopped && f.w.now < end {
			f.alone = f.w.now
			do()
		}
	})
	return true
}

// damageSingleNode damages the only copy of the data. The node must lose nothing, or refuse to start until an operator
// has supplied the intact files. No file reveals the loss of unsynced writes, so the fault needs appendfsync always.
func (p *proc) damageSingleNode(r *rand.Rand) bool {
	if p.w.mode != Always || !p.member() || p.disk.quota {
		return false
	}

	p.crash(false)
	intact := p.fs.Clone()
	p.damageAnyFile(r)
	if p.tryDamagedStart() != nil {
		p.use(intact)
		p.start("join")
	}
	return true
}

// damageHolder lets as many voters fall behind as the quorum can spare, and then kills the other nodes. One of these
// holders of the newest writes restarts at once without the end of its log, and the intact holders return later.
func damageHolder(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	return f.whenMayLose(p, func() { f.killHolders(r, p) })
}

// killHolders implements damageHolder for the node p. It spares a learner, on which no write depends.
func (f *faults) killHolders(r *rand.Rand, p *proc) {
	l := f.w.leader(p.group())
	voters := f.w.votersOf(p.group())
	if !slices.Contains(voters, p.stats.Number) {
		return
	}

	// The largest possible minority falls behind, so that each new write needs all the other voters.
	behind := slices.DeleteFunc(f.others(l, p), func(o *proc) bool { return !slices.Contains(voters, o.stats.Number) })
	behind = behind[:(len(voters)-1)/2]
	for _, o := range behind {
		f.stallBoth(l, o, 500*time.Millisecond)
	}
	d := between(r, 50*time.Millisecond, 300*time.Millisecond)
	f.w.load.rush(l, r, d)
	f.alone = f.w.now + 5*time.Second
	f.changedAt = f.w.now // keeps a waiting fault from destroying a second disk

	p.after(d, func() {
		if f.stopped {
			return
		}
		maySwap := f.w.deep != nil && l != p && len(behind) > 0 && f.maySwapAddresses(behind[0], l)
		for _, o := range behind {
			f.w.net.snap(l, o, r) // The stalled entries must not arrive later.
		}
		for _, o := range f.others(behind...) {
			if o.node != nil && o.has(p.group()) {
				o.crash(false)
				o.restartAfter(between(r, 2*time.Second, 4*time.Second))
			}
		}
		if maySwap && r.IntN(2) == 0 {
			f.restartAtAddressOf(behind[0], l, r)
		}
		p.restartWithLostEnd(r)
	})
}

// restartWithLostEnd removes the end of a stopped node's log, and starts the node.
func (p *proc) restartWithLostEnd(r *rand.Rand) {
	if p.sync != cluster.Always {
		p.syncLog() // No file reveals the loss of unsynced writes.
	}
	p.damageLogEnd(r, pick(r, cutShort, zeroEnd))
	p.startDamaged()
}

// syncLog makes the log of a stopped node durable.
func (p *proc) syncLog() {
	log, _, err := wal.Open(p.fs, "data", wal.Options{ExtendBytes: 16 << 10, Rand: p.rand.Uint64})
	if err == nil {
		err = log.Close()
	}
	if err != nil {
		p.w.failf("node %d: its intact log does not open: %v", p.i, err)
	}
}

// misdirectWrite puts one write at a wrong offset of its file. The process can't notice
// before it starts again.
func misdirectWrite(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	hasPendingFault := p.disk.cut || p.disk.failSync
	if f.w.mode == Memory || hasPendingFault || !f.mayLose(p) {
		return false
	}

	p.fs.MisplaceNextWrite(pick[int64](r, 512, 4096, 64<<10, -512, -4096))
	p.after(between(r, time.Millisecond, 50*time.Millisecond), func() {
		p.crash(false)
		p.fs.MisplaceNextWrite(0) // The process may have written nothing.
		p.startDamaged()
	})
	return true
}

// damageAnyFile damages one file of a stopped node, most often the last segment.
func (p *proc) damageAnyFile(r *rand.Rand) {
	how := pick(r, flipByte, cutShort, zeroEnd, deleteFile)
	if r.IntN(2) == 0 {
		p.damageLogEnd(r, how)
		return
	}

	names, err := p.fs.List("data")
	if err != nil {
		p.w.failf("node %d: %v", p.i, err)
	}
	p.damageFile("data/"+pick(r, names...), how, r.Int64N)
}

// damageLogEnd damages the records of the last segment, mostly near their end.
func (p *proc) damageLogEnd(r *rand.Rand, how damage) {
	last := p.lastSegment()
	reach := min(pick[int64](r, 256, 4<<10, 16<<10, last.Used), last.Used)
	p.damageFile(last.File, how, func(int64) int64 { return last.Used - 1 - r.Int64N(reach) })
}

func (p *proc) lastSegment() wal.SegmentReport {
	report, err := wal.Check(p.fs, "data")
	if err != nil {
		p.w.failf("node %d: %v", p.i, err)
	}
	return report.Segments[len(report.Segments)-1]
}

// damageFile durably damages a file, at the offset that the callback chooses for the file's size.
func (p *proc) damageFile(name string, how damage, choose func(size int64) int64) {
	file, err := p.fs.Open(name)
	if err != nil {
		p.w.failf("node %d: %v", p.i, err)
	}
	size, sizeErr := file.Size()
	at := choose(max(size, 1))
	p.w.trace.add(p.i, "damage", "%s: %s, at %d of %d", name, how, at, size)

	switch {
	case how == deleteFile || size == 0:
		err = p.fs.Remove(name)
	case how == flipByte:
		err = p.fs.Corrupt(name, at, byte(1+p.rand.IntN(255)))
	case how == cutShort:
		err = file.Truncate(at)
	case how == zeroEnd:
		_, err = file.WriteAt(make([]byte, size-at), at)
	}
	if err := errors.Join(sizeErr, err, file.Sync(), file.Close(), p.fs.SyncDir("data")); err != nil {
		p.w.failf("node %d: cannot damage %s: %v", p.i, name, err)
	}
}

// startDamaged starts a member on a damaged disk. A node that starts keeps running, and all checks apply to it. If the
// node refuses to start, the remedy in its error must work (C11).
func (p *proc) startDamaged() {
	p.recordRollback(fileDamage, always)
	const histories = "data/histories"

	switch refusal := p.tryDamagedStart(); {
	case refusal == nil:
	case p.disk.quota: // A refill needs space.
		p.wipe()
	case wal.IsDamage(refusal):
		p.refill()
	case strings.HasPrefix(refusal.Error(), histories):
		p.damageFile(histories, deleteFile, p.rand.Int64N)
		p.start("join")
	default:
		p.w.failf("node %d does not start, and names no damage: %v", p.i, refusal)
	}
}

// tryDamagedStart starts the process, and returns the error with which the node has refused to start, if any.
func (p *proc) tryDamagedStart() error {
	p.wasDamaged = true
	err := p.open("join")
	if err != nil {
		p.w.stats.Damaged++
	}
	return err
}
