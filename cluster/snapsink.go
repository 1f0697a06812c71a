package cluster

import (
	"errors"
	"fmt"
	"io"
	"iter"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// snapSink takes the file of a snapshot as it arrives. Write and finish run in the background, one call at a time.
type snapSink interface {
	io.Writer
	// finish checks the complete file.
	finish() (*preparedSnapshot, error)
	Abort() error
}

// newSink returns the destination for an incoming snapshot of the given size: a file, or a streaming decoder on an
// in-memory node.
func (r *snapshotReceiver) newSink(meta *pb.SnapshotMetadata, size int64) (snapSink, error) {
	g := r.g
	if g.n.cfg.InMemory {
		want := wal.SnapInfo{Group: g.id, Term: meta.GetTerm(), Index: meta.GetIndex(), FileBytes: size}
		return &decodingSink{sm: g.sm, result: preparedSnapshot{info: want}}, nil
	}
	file, err := g.n.store.snaps.Receive(g.id, meta.GetTerm(), meta.GetIndex(), size)
	if err != nil {
		return nil, err
	}
	sink := &fileSink{SnapReceiver: file, store: &g.n.store}
	if !g.loader.unloadsFor(size) {
		sink.sm = g.sm
	}
	return sink, nil
}

// fileSink writes a snapshot to disk.
type fileSink struct {
	*wal.SnapReceiver
	store *store
	sm    StateMachine // nil: the state is built later (reload.go)
}

func (s *fileSink) finish() (p *preparedSnapshot, err error) {
	p = &preparedSnapshot{}
	if p.info, err = s.Install(); err == nil && s.sm != nil {
		p.restoredState, err = s.store.readSnapshot(p.info, s.sm)
	}
	return p, err
}

// decodingSink builds the state while the bytes arrive, and keeps no file. The decoder is a coroutine that runs during
// Write until it needs more bytes, so background work never waits for the loop.
type decodingSink struct {
	sm     StateMachine
	result preparedSnapshot
	err    error
	ended  bool

	data   []byte // written, and not read yet
	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
}

var errTransferAborted = errors.New("the transfer was aborted")

// Write implements io.Writer by passing p to the snapshot decoder, a coroutine that the first call starts.
func (s *decodingSink) Write(p []byte) (int, error) {
	if s.resume == nil {
		s.resume, s.stop = iter.Pull(func(yield func(struct{}) bool) {
			s.yield = yield
			s.err = s.decode()
			s.ended = true
		})
	}
	s.data = p
	s.resume()
	return len(p) - len(s.data), s.err
}

// Read implements io.Reader for the snapshot decoder. It returns the bytes that were passed to Write, and suspends the
// decoder's coroutine when none are left.
func (s *decodingSink) Read(p []byte) (int, error) {
	for len(s.data) == 0 {
		if !s.yield(struct{}{}) {
			return 0, errTransferAborted
		}
	}
	n := copy(p, s.data)
	s.data = s.data[n:]
	return n, nil
}

func (s *decodingSink) decode() error {
	const name = "the received snapshot"
	want := s.result.info
	r, err := wal.ReadSnap(s, want.FileBytes, name)
	if err != nil {
		return err
	}
	if got := r.Info(); got.Group != want.Group || got.Term != want.Term || got.Index != want.Index {
		return fmt.Errorf("%s is that of group %d, term %d, index %d, which was not announced", name,
			got.Group, got.Term, got.Index)
	}
	s.result.restoredState, err = readState(r, name, s.sm)
	return err
}

func (s *decodingSink) finish() (*preparedSnapshot, error) {
	if !s.ended {
		return nil, io.ErrUnexpectedEOF
	}
	return &s.result, s.err
}

// Abort ends the decoder.
func (s *decodingSink) Abort() error {
	if s.stop != nil {
		s.stop()
	}
	return nil
}
