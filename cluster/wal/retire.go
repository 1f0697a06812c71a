package wal

import "sync"

// retired holds the segments that no group needs and whose files still exist (Options.RemoveLater). A restart finds
// them at the start of the chain, and removes them.
type retired struct {
	removing sync.Mutex // held during a removal, so that files are deleted oldest first
	err      error      // first failure; it stops further removals, which would leave a gap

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

// HasRetired reports whether obsolete segment files are waiting for RemoveRetired.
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

// release deletes the oldest segments that no group needs, or queues them for RemoveRetired if Options.RemoveLater is
// set. REQUIRES: everything appended is durable (W4).
func (l *Log) release() error {
	l.reclaim = false
	// The next segment's checkpoint must be durable, or deleting this segment could lose votes and metadata (W4).
	for len(l.segs) > 1 && l.segs[0].live == 0 && l.segs[1].checkpointed {
		s := l.segs[0]
		// Another goroutine is syncing the file, so the file must stay open. A later sync retries the release.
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

// removeFile closes and deletes a segment file, and syncs the directory. Without that sync, a later deletion could
// become durable first, and a crash would leave a gap in the segments.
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
