package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"go.etcd.io/raft/v3/raftpb"
)

// SnapEncoder writes the bytes of a snapshot file. After the first error it writes nothing.
type SnapEncoder struct {
	to     io.Writer
	salt   uint64
	block  []byte // header of 8 bytes, then data
	blocks uint64
	bytes  int64 // data bytes written so far, excluding headers
	err    error
}

// NewSnapEncoder begins a snapshot of the state after entry (term, index), with the members at that time. The same
// arguments and data give the same bytes.
func NewSnapEncoder(to io.Writer, group uint32, term, index uint64, conf *raftpb.ConfState, salt uint64) *SnapEncoder {
	e := &SnapEncoder{to: to, salt: salt, block: make([]byte, 8, 4<<10)} // the buffer grows as needed
	_, e.err = to.Write(encodeSnapHeader(group, term, index, salt, encodeConf(nil, conf)))
	return e
}

// SnapFileBytes returns the size of a snapshot file with the given configuration and number of data bytes.
func SnapFileBytes(conf *raftpb.ConfState, data int64) int64 {
	blocks := (data + snapBlock - 1) / snapBlock
	return snapHeader + int64(len(encodeConf(nil, conf))) + 8*blocks + data + snapTrailer
}

// Write adds data.
func (e *SnapEncoder) Write(p []byte) (n int, err error) {
	for len(p) > 0 && e.err == nil {
		k := min(len(p), 8+snapBlock-len(e.block))
		e.block = append(e.block, p[:k]...)
		p = p[k:]
		n += k
		if len(e.block) == 8+snapBlock {
			e.flush()
		}
	}
	if e.err != nil {
		return 0, e.err
	}
	return n, nil
}

// flush writes the current block.
func (e *SnapEncoder) flush() {
	n := len(e.block) - 8
	if n == 0 || e.err != nil {
		return
	}
	le := binary.LittleEndian
	le.PutUint32(e.block, uint32(n))
	le.PutUint32(e.block[4:], blockCRC(e.salt, e.blocks, uint32(n), e.block[8:]))
	_, e.err = e.to.Write(e.block)
	e.blocks++
	e.bytes += int64(n)
	e.block = e.block[:8]
}

// Close writes the last block and the trailer.
func (e *SnapEncoder) Close() error {
	e.flush()
	if e.err == nil {
		_, e.err = e.to.Write(encodeSnapTrailer(e.salt, e.blocks, uint64(e.bytes)))
	}
	return e.err
}

// SnapWriter writes one snapshot. It is visible when Finish has returned without an
// error. After an error, and to give up, call Abort.
type SnapWriter struct {
	*tmpFile
	aligned alignedWriter
	encoder *SnapEncoder
}

// Create begins a snapshot of the state after entry (term, index), with the members
// at that time.
func (st *SnapStore) Create(group uint32, term, index uint64, conf *raftpb.ConfState) (*SnapWriter, error) {
	t, err := st.newTmp(SnapInfo{Group: group, Term: term, Index: index, Conf: conf})
	if err != nil {
		return nil, err
	}
	w := &SnapWriter{tmpFile: t, aligned: alignedWriter{to: t}}
	w.encoder = NewSnapEncoder(&w.aligned, group, term, index, conf, st.rand())
	if err := w.encoder.err; err != nil {
		return nil, errors.Join(err, w.Abort())
	}
	return w, nil
}

// Write appends data to the snapshot. If the disk is full, the error matches ErrNoSpace.
func (w *SnapWriter) Write(p []byte) (n int, err error) { return w.encoder.Write(p) }

// Finish makes the snapshot complete, durable and visible.
func (w *SnapWriter) Finish() (info SnapInfo, err error) {
	e := w.encoder
	if e.Close() == nil {
		e.err = w.aligned.flush()
	}
	if e.err == nil {
		e.err = w.sync()
	}
	if e.err == nil {
		w.info.FileBytes, w.info.DataBytes = w.off, e.bytes
		info, e.err = w.install()
	}
	return info, e.err
}

// SnapReceiver writes a snapshot file that a peer sends, in order. After an error, and
// to give up, call Abort.
type SnapReceiver struct{ *tmpFile }

// Receive returns a receiver for a snapshot file that a peer sends. The arguments are the peer's claims about the
// file, which SnapReceiver.Install verifies.
func (st *SnapStore) Receive(group uint32, term, index uint64, size int64) (*SnapReceiver, error) {
	t, err := st.newTmp(SnapInfo{Group: group, Term: term, Index: index, FileBytes: size})
	if err != nil {
		return nil, err
	}
	return &SnapReceiver{t}, nil
}

// Write adds the next bytes.
func (r *SnapReceiver) Write(p []byte) (int, error) {
	if r.off+int64(len(p)) > r.info.FileBytes {
		return 0, fmt.Errorf("wal: receive a snapshot: %d bytes announced, more sent", r.info.FileBytes)
	}
	return r.tmpFile.Write(p)
}

// Install checks every block, and that the file is the announced snapshot. Then it makes
// it durable and visible. It reads the whole file: the event loop must not wait for it.
func (r *SnapReceiver) Install() (SnapInfo, error) {
	if r.off != r.info.FileBytes {
		return SnapInfo{}, fmt.Errorf("wal: receive a snapshot: only %d of %d bytes were received", r.off, r.info.FileBytes)
	}
	if err := r.sync(); err != nil {
		return SnapInfo{}, err
	}
	got, err := verifySnap(r.file, r.name)
	if err != nil {
		return SnapInfo{}, err
	}
	if want := r.info; got.Group != want.Group || got.Term != want.Term || got.Index != want.Index {
		return SnapInfo{}, &DamageError{File: r.name, Reason: fmt.Sprintf("group %d term %d index %d was announced, the file is group %d term %d index %d",
			want.Group, want.Term, want.Index, got.Group, got.Term, got.Index)}
	}
	got.Path = r.info.Path
	r.info = *got
	return r.install()
}
