package cluster

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// viewFile is the virtual snapshot file of an in-memory node. The file is never stored: each read encodes the
// requested bytes from a frozen state. Peers and backups need the size in advance, so a first encoding pass only
// counts the bytes. Every pass produces the same bytes, so a read at an earlier offset, as after a broken connection,
// starts a new pass.
//
// The group keeps a new file in its field offered until a snapshot transfer or a backup takes it. The taker must close
// the file.
type viewFile struct {
	view   *view
	info   wal.SnapInfo // FileBytes is 0 until the size has been measured
	header []byte
	unixMs int64
	salt   uint64
	whole  []byte // the state's bytes, if its snapshot can be written only once

	readyAt  uint64 // tick at which the first pass ended
	isBackup bool
	reached  atomic.Int64 // the highest offset that was read

	mu     sync.Mutex    // guards passes: backups of the same entry share the file
	passes []*encoderRun // the active encoders, the most recently used one last
}

const (
	sizingShare = 0.25 // the fraction of a viewFile's total work that is attributed to measuring its size
	passesMax   = 4
)

var errPassEnded = errors.New("nobody reads the snapshot any more")

// encoderRun is one run of the snapshot encoder. It is a coroutine that runs only during a read of the viewFile, so it
// never waits for the event loop.
type encoderRun struct {
	off  int64  // the file offset at which data begins
	data []byte // encoded, and not read yet
	err  error
	next func() ([]byte, bool)
	stop func()
}

// yieldWriter is an io.Writer that yields the written bytes to the reader of an encoderRun.
type yieldWriter func([]byte) bool

func (yield yieldWriter) Write(p []byte) (int, error) {
	if !yield(p) {
		return 0, errPassEnded
	}
	return len(p), nil
}

// encode serializes the frozen state to a writer, in the format of a snapshot file.
func (f *viewFile) encode(to io.Writer) (err error) {
	w := wal.NewSnapEncoder(to, f.info.Group, f.info.Term, f.info.Index, f.info.Conf, f.salt)
	if _, err = w.Write(f.header); err != nil {
		return err
	}
	if f.view.measured != nil {
		_, err = f.view.WriteTo(w)
	} else {
		_, err = w.Write(f.whole)
	}
	if err != nil {
		return err
	}
	return w.Close()
}

// measure encodes the frozen state once to count its bytes, and returns the size of the snapshot file.
func (f *viewFile) measure() (size int64, err error) {
	var whole bytes.Buffer
	to := io.Discard
	if f.view.measured == nil {
		to = &whole
	}
	if _, err = f.view.WriteTo(to); err != nil {
		return 0, err
	}
	f.whole = whole.Bytes()
	return wal.SnapFileBytes(f.info.Conf, int64(len(f.header))+f.view.written.Load()), nil
}

// passFor returns the encoder whose position is closest to off without being past it, and starts a new encoder if
// there is none. REQUIRES: f.mu is held.
func (f *viewFile) passFor(off int64) *encoderRun {
	var best *encoderRun
	for _, p := range f.passes {
		if p.off <= off && (best == nil || p.off > best.off) {
			best = p
		}
	}
	if best == nil {
		p := &encoderRun{}
		p.next, p.stop = iter.Pull(func(yield func([]byte) bool) { p.err = f.encode(yieldWriter(yield)) })
		best = p
	}
	f.passes = append(slices.DeleteFunc(f.passes, func(p *encoderRun) bool { return p == best }), best)
	if len(f.passes) > passesMax {
		f.passes[0].stop()
		f.passes = slices.Delete(f.passes, 0, 1)
	}
	return best
}

// ReadAt implements io.ReaderAt. It runs in the background.
func (f *viewFile) ReadAt(b []byte, off int64) (n int, err error) {
	if off >= f.info.FileBytes {
		return 0, io.EOF
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.passFor(off)
	for n < len(b) {
		if len(p.data) == 0 {
			var more bool
			if p.data, more = p.next(); !more {
				if err = p.err; err == nil {
					err = io.EOF
				}
				break
			}
		}
		k := int(min(max(off-p.off, 0), int64(len(p.data)))) // the bytes to skip before off
		if k == 0 {
			k = copy(b[n:], p.data)
			n += k
		}
		p.data = p.data[k:]
		p.off = p.off + int64(k)
	}
	if p.off > f.reached.Load() {
		f.reached.Store(p.off)
	}
	if p.off == f.info.FileBytes {
		p.next() // the encoder returns, and its buffers become garbage
	}
	return n, err
}

func (f *viewFile) isRead() bool { return f.reached.Load() == f.info.FileBytes }

// Close releases the view. REQUIRES: no read is running.
func (f *viewFile) Close() error {
	for _, p := range f.passes {
		p.stop()
	}
	f.passes = nil
	f.view.Release()
	return nil
}

// offerView takes a snapshot on an in-memory node. It freezes the state, measures its size in the background, and then
// makes it available to a transfer or a backup as the virtual file g.offered.
func (s *snapshots) offerView(at position) {
	g := s.g
	s.withdrawOffer()
	v, err := g.views.open(at.unfinished)
	if err != nil {
		s.taken(err)
		return
	}
	f := &viewFile{
		view: v, info: wal.SnapInfo{Group: g.id, Term: at.term, Index: at.index, Conf: at.conf},
		header: at.header(), unixMs: at.unixMs, salt: g.n.cfg.Rand.Uint64(),
	}
	v.file = f
	s.offered = f
	s.isTaking = true
	s.isWanted = false
	var size int64
	g.n.cfg.Background(func() { size, err = f.measure() }, func() {
		f.info.FileBytes = size
		f.readyAt = g.n.proc.ticks
		s.isTaking = false
		if err != nil {
			s.withdrawOffer()
		}
		s.taken(err)
	})
}

// offer returns the in-memory node's virtual snapshot file if one is ready for a transfer or a backup, and otherwise
// nil.
func (s *snapshots) offer() *viewFile {
	if s.isTaking {
		return nil
	}
	return s.offered
}

// takeOffer hands the virtual snapshot file to a transfer or a backup, which must close the file.
func (s *snapshots) takeOffer() { s.offered = nil }

// withdrawOffer closes the virtual snapshot file that no transfer or backup has taken, unless its size is still being
// measured.
func (s *snapshots) withdrawOffer() {
	if f := s.offer(); f != nil {
		s.offered = nil
		_ = f.Close() // it never fails
	}
}

// giveUp aborts the snapshot transfer or the backup that is reading f, to free the memory that f retains.
func (s *snapshots) giveUp(f *viewFile) {
	g := s.g
	s.failedAt = g.n.proc.ticks // an immediate new attempt would only cost CPU time
	if f == s.offered {
		s.withdrawOffer()
	}
	g.sender.giveUp(f)
	g.backups.giveUp(f)
}
