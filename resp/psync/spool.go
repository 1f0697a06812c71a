package psync

import (
	"io"
	"os"
	"sync"
)

// spool buffers the replication stream in a file, from a background goroutine. Without it, the primary would
// disconnect a replica that stops reading for long, for example while loading a large RDB file.
type spool struct {
	wait func(*sync.Cond)
	file *os.File
	max  int64 // the file size at which receiving pauses

	mu      sync.Mutex
	changed *sync.Cond
	written int64
	read    int64
	size    int64 // the size of the file, which exceeds written until a drained file has been shortened
	err     error // the error that ended receiving
}

// Spool starts buffering the replication stream in a file, in the background, until Close. When the file reaches max
// bytes, receiving pauses until Next has drained it. Call Spool before Next. The link takes ownership of the file.
func (l *Link) Spool(file *os.File, max int64) {
	s := &spool{wait: l.Wait, file: file, max: max}
	s.changed = sync.NewCond(&s.mu)
	l.spool.Store(s)
	l.Go(func() { s.receive(reader(l.read)) })
}

const (
	// spoolKept is the size above which the spool file is shortened once it has been read to the end.
	spoolKept = 1 << 20
	// spoolStep is the number of bytes that are freed at once. Freeing gigabytes would block the disk for seconds.
	spoolStep = 8 << 20
)

// receive copies the stream into the file until an error occurs. When the file is full, receive waits until Read has
// drained the file.
func (s *spool) receive(from io.Reader) {
	buf := make([]byte, 256<<10)
	for {
		n, err := from.Read(buf)

		s.mu.Lock()
		for s.written >= s.max && s.err == nil {
			s.wait(s.changed)
		}
		if s.err == nil && n > 0 {
			if _, failed := s.file.WriteAt(buf[:n], s.written); failed != nil {
				err = failed
			} else {
				s.written += int64(n)
				s.size = max(s.size, s.written)
			}
		}

		if s.err == nil {
			s.err = err
		}
		ended := s.err != nil
		s.changed.Broadcast()
		s.mu.Unlock()

		if ended {
			return
		}
	}
}

// Read implements io.Reader. It returns all that was received before an error.
func (s *spool) Read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// While there is nothing to read, a file that has grown large gives its disk space back.
	for s.read == s.written && s.err == nil {
		if s.size <= spoolKept {
			s.wait(s.changed)
		} else if err := s.shorten(); err != nil {
			return 0, err
		}
	}
	if s.read == s.written {
		return 0, s.err
	}

	n, err := s.file.ReadAt(p[:min(int64(len(p)), s.written-s.read)], s.read)
	s.read += int64(n)
	if err == nil && s.read == s.written { // drained: reuse the file from its start
		s.read, s.written = 0, 0
		s.changed.Broadcast()
	}
	return n, err
}

// shorten frees one step of the file. REQUIRES: s.mu is held, and the file has no unread bytes.
func (s *spool) shorten() error {
	s.size = max(s.size-spoolStep, 0)
	if err := s.file.Truncate(s.size); err != nil || s.size == 0 {
		return err
	}

	// Without a sync, a journal would collect the blocks of many steps, and discard them together.
	s.mu.Unlock()
	defer s.mu.Lock()
	return s.file.Sync()
}

func (s *spool) hasMore() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.read < s.written
}

// close ends Read and the goroutine, and frees the file.
func (s *spool) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = os.ErrClosed
	}
	s.read = s.written
	s.changed.Broadcast()
	go s.file.Close() // The caller may be an event loop, which must not wait until a large file is freed.
}

// lag returns how much is in the file that has not been read.
func (s *spool) lag() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.written - s.read
}
