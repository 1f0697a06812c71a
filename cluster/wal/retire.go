package wal

import "sync"

// retired holds the segments that no group needs and whose files still exist (Options.RemoveLater). A restart finds
// them at the start of the chain, and removes them.
type retired struct {
	removing sync.Mutex // held during a removal, so that the files go in their order
	err      error      // of the first removal that failed; a later one would leave a gap

	mu   sync.Mutex
	list []*segment
}

func (r *retired) add(s *segment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, s)
}

func (r *retired) take() (s *segment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.list) > 0 {
		s, r.list = r.list[0], r.list[1:]
	}
	return s
}

// HasRetired reports whether RemoveRetired has work.
func (l *Log) HasRetired() bool {
	l.retired.mu.Lock()
	defer l.retired.mu.Unlock()
	return len(l.retired.list) > 0
}

// RemoveRetired removes the files of the segments that no group needs. It may run on any goroutine, at any time. An
// error is a *FatalError.
func (l *Log) RemoveRetired() error {
	r := &l.retired
	r.removing.Lock()
	defer r.removing.Unlock()
	for s := r.take(); s != nil; s = r.take() {
		if r.err != nil {
			s.file.Close() // the error that matters is the first
		} else if failed := l.removeFile(s); failed != nil {
			r.err = failed
		}
	}
	return r.err
}

// release removes or retires the oldest segments, as far as no group needs them.
// REQUIRES: everything appended is durable (W4).
func (l *Log) release() error {
	l.reclaim = false
	for len(l.segs) > 1 && l.segs[0].live == 0 && l.segs[1].checkpointed {
		s := l.segs[0]
		if s.syncs > 0 {
			l.reclaim = true
			return nil
		}
		if l.opt.RemoveLater {
			l.retired.add(s)
		} else if err := l.remove(s); err != nil {
			return err
		}
		l.segs = l.segs[1:]
	}
	return nil
}

func (l *Log) remove(s *segment) error {
	if failed := l.removeFile(s); failed != nil {
		return l.fatal(failed.Op, failed.File, failed.Err)
	}
	return nil
}

// removeFile syncs the directory each time: otherwise a removal could be durable before an older one, which leaves a
// gap.
func (l *Log) removeFile(s *segment) *FatalError {
	if err := s.file.Close(); err != nil {
		return &FatalError{Op: "close", File: s.name, Err: err}
	}
	if err := l.fs.Remove(s.name); err != nil {
		return &FatalError{Op: "remove", File: s.name, Err: err}
	}
	if err := l.fs.SyncDir(l.dir); err != nil {
		return &FatalError{Op: "sync", File: l.dir, Err: err}
	}
	return nil
}
