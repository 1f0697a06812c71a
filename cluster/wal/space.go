package wal

import "errors"

// The last segment has space beyond its records, so that a full disk is met before any record is:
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
	// Allocate extends the file from its present size to a larger one. The new bytes read as zeros. After an error the
	// size is anywhere between the two. errors.ErrUnsupported: this file system cannot do that.
	Allocate(from, to int64) error
}

// Allocate calls the method of a File that is an Allocator, and returns errors.ErrUnsupported for any other.
func Allocate(f File, from, to int64) error {
	if a, ok := f.(Allocator); ok {
		return a.Allocate(from, to)
	}
	return errors.ErrUnsupported
}

const (
	// zerosPayBelow is the mean size of appends below which zeros are written ahead.
	zerosPayBelow = 32 << 10
	// leastRoom is enough for a few entries without data.
	leastRoom = 4 << 10
)

// IsLow reports whether the disk is full, so that entries use up the grace. An Append, also one without updates, finds
// out whether the disk has space again. REQUIRES: no Write is under way.
func (l *Log) IsLow() bool { return l.isLow }

// IsExhausted reports whether the grace is used up as well. REQUIRES: no Write is under way.
func (l *Log) IsExhausted() bool {
	return l.isLow && l.active().size-l.active().used < l.opt.ReserveBytes+leastRoom
}

// regainSpace ends IsLow if the file can grow by more than the grace, so that the next entry does not begin it again.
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
	if s.used+size+l.overhead()+sealBytes > l.opt.SegmentBytes && s.used > segmentHeader && size > 0 && !l.isLow {
		err := l.rotate()
		if err != nil && (!errors.Is(err, ErrNoSpace) || !urgent && l.opt.GraceBytes == 0) {
			return 0, err
		}
		s = l.active()
	}
	end := s.used + size + l.overhead() + sealBytes
	least, want := end, end
	if !urgent {
		if least += l.opt.ReserveBytes; l.isLow {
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

// provide makes the file at least want bytes long, for a batch that ends at end.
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

// provideAfterHole writes only the zeros after a large batch, since zeros in its place would double the work. The space
// before them is a hole until the records are written.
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

// cutBack restores the size of a file that could not grow, and returns the cause.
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
		if s.filled = s.size; err != nil {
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
	from := max(s.filled, s.used)
	n, err := s.file.WriteAt(l.zeros[:min(int64(len(l.zeros)), s.size-from)], from)
	s.filled = from + int64(n)
	return err
}
