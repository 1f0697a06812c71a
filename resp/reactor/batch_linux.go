package reactor

import (
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// batch is output that Write has accepted from several connections, and that is sent together. A connection has at
// most one write in one batch at a time (epollConn.sendAll), so batches may be sent in any order and by any goroutine.
type batch struct {
	writes []batchedWrite
	output []byte

	// mu guards isQueued, and is held while a queued batch is sent. Only the holder may use the other fields of a
	// queued batch. At all other times they belong to the event loop.
	mu       sync.Mutex
	isQueued bool // the batch was handed to the sender goroutine, and has not been sent yet
}

// batchedWrite is the range of batch.output that one connection has written.
type batchedWrite struct {
	conn     *epollConn // used only by the event loop
	fd       int
	from, to int
	result   int32 // the number of bytes that the socket has accepted, or a negative errno
}

// add copies p into the batch. REQUIRES: p is not empty, and c has no output in any batch.
func (b *batch) add(c *epollConn, p []byte) {
	from := len(b.output)
	b.output = append(b.output, p...)
	b.writes = append(b.writes, batchedWrite{conn: c, fd: c.fd, from: from, to: len(b.output)})
	c.gathers.batch = b
}

// send offers each write to its socket once, without blocking, and records the results. ring belongs to the calling
// goroutine, and may be nil.
func (b *batch) send(ring *ring) {
	if ring == nil || len(b.writes) <= 1 { // For a single connection, io_uring costs more than a direct write.
		for i := range b.writes {
			w := &b.writes[i]
			w.result = transmit(w.fd, b.output[w.from:w.to])
		}
		return
	}
	for _, w := range b.writes {
		ring.add(ringSend, w.fd, b.output[w.from:w.to])
	}
	for i, result := range ring.run() {
		b.writes[i].result = result
	}
}

// sendQueued sends a batch that was queued for the sender goroutine. Both that goroutine and the event loop may call
// it, and only the first call sends. REQUIRES: b.mu held.
func (b *batch) sendQueued(ring *ring) {
	if b.isQueued {
		b.send(ring)
		b.isQueued = false
	}
}

// settle passes the results of send to the connections, and empties the batch. It runs on the event loop.
func (b *batch) settle() {
	for _, w := range b.writes {
		n, err := writeResult(w.result)
		w.conn.gathers.batch = nil
		w.conn.sent(b.output[w.from+n:w.to], err)
	}
	clear(b.writes)
	b.writes = b.writes[:0]
	b.output = b.output[:0]
}

// writeResult converts a byte count or a negative errno to the results of Write. A full socket is not an error.
func writeResult(result int32) (int, error) {
	if result < 0 && result != -int32(unix.EAGAIN) {
		return 0, os.NewSyscallError("write", syscall.Errno(-result))
	}
	return int(max(result, 0)), nil
}
