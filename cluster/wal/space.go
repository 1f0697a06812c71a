package wal

import "errors"

// The last segment has preallocated space after its records, so that the log detects a full disk before a write of
// records fails:
//
//	records | this batch | grace: Options.GraceBytes | reserve: Options.ReserveBytes
//
// When the file cannot grow to that size, the log is low on space (IsLow), and entries use the grace. The reserve is
// for records without entries (W7).
//
// An Allocator provides the space without writing it. But a sync into such space also writes the file system's
// metadata, which costs more than zeros do if appends are small. So the log then writes zeros ahead of the records.

// Allocator is a File that can take disk space without writing it, as fallocate does.
type Allocator interface {
	// Allocate extends the file from its current size to a larger size. The new bytes read as zeros. After an error,
	// the size may be anywhere between the two. It returns errors.ErrUnsupported if the file system cannot
	// preallocate.
	Allocate(from, to int64) error
}

// Allocate preallocates space in f if f implements Allocator, and otherwise returns errors.ErrUnsupported.
func Allocate(f File, from, to int64) error {
	if a, ok := f.(Allocator); ok {
		return a.Allocate(from, to)
	}
	return errors.ErrUnsupported
}

const (
	// zerosPayBelow is the mean append size below which the log zero-fills preallocated space, to make syncs cheaper.
	zerosPayBelow = 32 << 10
	// zerosPieceBytes is the size of the writes that zero-fill preallocated space. Linux caches a file in units
	// (folios) as large as the write that created them. Each later append and sync walks all blocks of its folio, and
	// the kernel accounts the whole folio as written.
	zerosPieceBytes = 16 << 10
	// leastRoom is the remaining space below which a full log counts as exhausted. It fits a few entries without data.
	leastRoom = 4 << 10
)

// IsLow reports whether the disk is full, so that new entries consume the preallocated Options.GraceBytes. Every
// Append, even without updates, checks whether the disk has space again. REQUIRES: no Write is under way.
func (l *Log) IsLow() bool { return l.isLow }

// IsExhausted reports whether the disk is full and the preallocated Options.GraceBytes are used up too. REQUIRES: no
// Write is under way.
func (l *Log) IsExhausted() bool {
	return l.isLow && l.active().size-l.active().used < l.opt.ReserveBytes+leastRoom
}

// regainSpace leaves the low-space state (IsLow) if the segment can grow again. It requires more space than
// Options.GraceBytes, so that the next entry does not cause that state again.
func (l *Log) regainSpace() error {
	if !l.isLow {
		return nil
	}
	s := l.active()
	err := l.grow(s, s.used+l.opt.ExtendBytes+l.opt.GraceBytes+l.opt.ReserveBytes)
	if err != nil && !errors.Is(err, ErrNoSpace) {
		return l.fatal("write", s.name, err)
	}
	l.isLow = err != nil
	return nil
}

// makeRoom ensures that size bytes of records fit, beginning a new segment if the last one is full. It returns the size
// to cut the file back to should the write fail.
func (l *Log) makeRoom(size int64, urgent bool) (restore int64, err error) {
	s := l.active()
	isFull := s.used+size+l.overhead()+sealBytes > l.opt.SegmentBytes && s.used > segmentHeader
	if isFull && size > 0 && !l.isLow {
		// Without space for a new segment, the write may still fit into the spare space of the last segment.
		mayUseSpare := urgent || l.opt.GraceBytes != 0
		err := l.rotate()
		if err != nil && (!errors.Is(err, ErrNoSpace) || !mayUseSpare) {
			return 0, err
		}
		s = l.active()
	}

	// The file must grow to least, and should grow to want, which adds spare space for the time when the disk is full.
	// l.isLow means that the disk is full, and that entries are using up this spare space.
	end := s.used + size + l.overhead() + sealBytes
	least, want := end, end
	// Entries must leave the reserve free, so that the node can still record votes and terms on a full disk (W7).
	if !urgent {
		least += l.opt.ReserveBytes
		if l.isLow {
			want = least
		} else {
			want = least + l.opt.GraceBytes
		}
	}

	if restore, err = l.provide(s, end, want); errors.Is(err, ErrNoSpace) && want > least {
		l.isLow = true
		restore, err = l.provide(s, end, least)
	}
	if err == nil {
		err = l.fillAhead(s, size, end)
	}
	if err != nil && !errors.Is(err, ErrNoSpace) {
		return 0, l.fatal("write", s.name, err)
	}
	return restore, err
}

// provide grows the segment file to at least the wanted size, for a batch that ends at offset end. It returns the size
// to which the file must be truncated if the batch's write fails.
func (l *Log) provide(s *segment, end, want int64) (restore int64, err error) {
	if want <= s.size {
		return s.size, nil
	}
	if l.cannotAllocate && end-s.used > l.opt.ExtendBytes {
		return l.provideAfterHole(s, end, want)
	}
	ahead := min(s.size+l.opt.ExtendBytes, l.opt.SegmentBytes+l.opt.GraceBytes)
	if err = l.grow(s, max(want, ahead)); errors.Is(err, ErrNoSpace) && ahead > want && !l.cannotAllocate {
		err = l.grow(s, want)
	}
	if errors.Is(err, ErrNoSpace) && s.size >= want {
		err = nil
	}
	return s.size, err
}

// provideAfterHole grows the file for a large batch by writing zeros only after the batch's end. Zero-filling the
// batch's own range would double the I/O, so that range stays a hole until the records are written.
func (l *Log) provideAfterHole(s *segment, end, want int64) (restore int64, err error) {
	restore = s.size
	s.size = max(s.size, end)
	if err = l.extend(s, want); err != nil {
		return restore, l.cutBack(s, restore, err)
	}
	return restore, nil
}

// grow makes the file at least size bytes long.
func (l *Log) grow(s *segment, size int64) error {
	if size <= s.size {
		return nil
	}
	if !l.cannotAllocate {
		err := Allocate(s.file, s.size, size)
		if err == nil {
			s.size = size
			return nil
		}
		if l.cannotAllocate = errors.Is(err, errors.ErrUnsupported); !l.cannotAllocate {
			return l.cutBack(s, s.size, err)
		}
	}
	return l.extend(s, size)
}

// cutBack truncates the segment file to size, usually after a failed attempt to grow it. It returns cause, or a fatal
// error if the truncation fails.
func (l *Log) cutBack(s *segment, size int64, cause error) error {
	if err := s.file.Truncate(size); err != nil {
		return l.fatal("truncate", s.name, err)
	}
	s.size, s.filled = size, min(s.filled, size)
	return cause
}

// extend writes zeros until the file has at least want bytes. The zeros written before the disk became full are kept.
func (l *Log) extend(s *segment, want int64) error {
	for s.size < want {
		n, err := s.file.WriteAt(l.zeros[:min(int64(len(l.zeros)), want-s.size)], s.size)
		s.size += int64(n)
		s.filled = s.size
		if err != nil {
			return err
		}
	}
	return nil
}

// fillAhead writes zeros into the allocated space after a batch that ends at end, if recent batches were small.
func (l *Log) fillAhead(s *segment, size, end int64) error {
	l.meanBatch += (size - l.meanBatch) / 16
	if end <= s.filled || l.meanBatch >= zerosPayBelow || l.cannotAllocate {
		return nil
	}
	s.filled = max(s.filled, s.used)
	for to := min(s.filled+int64(len(l.zeros)), s.size); s.filled < to; {
		n, err := s.file.WriteAt(l.zeros[:min(zerosPieceBytes-s.filled%zerosPieceBytes, to-s.filled)], s.filled)
		s.filled += int64(n)
		if err != nil {
			return err
		}
	}
	return nil
}
