package resp

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/input"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// A large argument is read into a buffer of its final size, a wire.Blob. If the argument is nearly all of a write or of
// a transaction, the batch is built around it in that buffer, which the log and the keyspace then share.
// Otherwise the batch has a copy, and only the keyspace keeps the Blob (engine.Original).

// entryHeaderBytes is the minimum number of bytes that Batch.Buffer reserves for the log entry's header.
const entryHeaderBytes = 64

// blobSource is a Socket that may already hold the next large argument in a separate buffer (wire.Blob), which the
// connection can take over without copying.
type blobSource interface {
	TakeBlob(size int) (b wire.Blob, ok bool)
}

// beginBlob gives the argument that is being received a buffer of its final size (wire.Blob), if the argument is large
// and the client memory limits allow it. Otherwise the input buffer grows as the bytes arrive.
func (a *upload) beginBlob() {
	c := a.conn
	size, arrived := c.in.Incoming()
	if size < wire.BlobMin {
		return
	}

	// The socket may already hold the whole argument in a blob, which saves a copy.
	if source, ok := c.sock.(blobSource); ok && arrived == 0 {
		if b, ok := source.TakeBlob(size); ok {
			c.in.UseBlob(b)
			return
		}
	}

	if !wire.DeservesBlob(size, arrived) || int64(size) > c.srv.clients.preallocationMax() {
		return
	}
	transactionBytes := 0
	if c.multi != nil {
		transactionBytes = c.multi.size
	}
	c.in.ReadIntoBlob(transactionBytes)
	c.updateMemoryTotals() // Count the buffer now, because other connections may check the limit in the same iteration.
}

// preallocationMax returns how many bytes may be allocated in advance for an argument whose length a client has
// announced, within client-query-buffer-limit and maxmemory-clients.
func (l *clients) preallocationMax() int64 {
	if l.lim.maxMemoryClients <= 0 {
		return l.lim.queryBuffer
	}
	return min(l.lim.queryBuffer, int64(l.lim.maxMemoryClients-l.memoryBytes))
}

// keepArgs returns a version of args that stays valid while the connection waits for the command. Arguments in a
// wire.Blob or in a large input buffer are not copied, because package wire never overwrites a buffer of that size.
func keepArgs(in *wire.Input, args [][]byte) [][]byte {
	if in.FrameBufferSize() < growInBackgroundMin || len(args) > input.ManyArgs {
		return in.Keep(args)
	}
	return slices.Clone(args)
}

// encodeInBlob encodes a command as a new batch inside the buffer of its large argument (wire.Blob), which avoids
// copying that argument, and submits the batch. It returns nil if the command must be copied into an ordinary batch
// instead.
func encodeInBlob(c *Conn, cmd *command, db int, args [][]byte, size int) *Batch {
	blob, ok := c.in.TakeBlob(args)
	if !ok || cmd.row.Flags&engine.CatVectorSet != 0 { // Vectors are re-encoded, so they need a copy.
		return nil
	}

	argsOffset := 0
	b := c.srv.writes.batchAround(blob, size, func(b *Batch) {
		b.enc.Admit(c.permit)
		b.encodeMemoryLimit()
		b.markPostponable(&c.queue, c.id, cmd.row)
		argsOffset = b.enc.Size()
		b.enc.Command(db, c.encodeAttributes(b, cmd, args))
		// A change of a lock must be on disk before it takes effect.
		if !b.large && c.srv.engine().ConcernsLock(cmd.row, args) {
			b.enc.Sync()
		}
	})

	if b != nil {
		c.in.ReleaseBlobs()
		b.registerOp(c, cmd, argsOffset)
		c.srv.writes.submit(b)
	}
	return b
}

// batchAround builds a batch in blob's buffer, around the large argument that is already there. encode must add the
// batch's only operation, and size is the length of the request in bytes. The result is nil if the buffer has too
// little room for the rest of the operation.
func (w *writes) batchAround(blob wire.Blob, size int, encode func(b *Batch)) *Batch {
	if size > len(blob.Buf) {
		return nil
	}
	b := &Batch{srv: w.srv, large: size > w.batchBytesMax}
	b.enc.Grow(size - len(blob.Bytes()) + entryHeaderBytes)
	// Around puts the other bytes of the batch before and after the argument, which stays at blob.Buf[From:To].
	if b.buffer = b.enc.Around(blob.Buf, blob.From, blob.To, entryHeaderBytes, func() { encode(b) }); b.buffer == nil {
		return nil
	}
	return b
}

// offerOriginals registers large arguments that have their own buffers and are about to be copied into the batch. The
// engine can then store those buffers as values instead of making another copy.
func (b *Batch) offerOriginals(inBlobs [][]byte) {
	for _, arg := range inBlobs {
		b.enc.OfferOriginal(arg)
	}
	b.hasBlobs = b.hasBlobs || len(inBlobs) > 0
}

// Originals returns the original buffers of the large arguments that were copied into the batch. The caller passes
// them in engine.Entry.Originals, so that the engine can store them without copying.
func (b *Batch) Originals() []engine.Original { return b.enc.Originals() }

// encodeLarge allocates room for a request of size bytes, and calls encode to add the only operation of a large batch.
// If the batch contains copies of wire.Blob arguments, it is encoded into memory that the log may keep (see Buffer),
// which saves another copy.
func (b *Batch) encodeLarge(size int, encode func()) {
	if !b.hasBlobs {
		b.enc.Grow(b.Size() + size)
		encode()
		return
	}
	b.buffer = b.enc.Into(wire.NewBlob(b.Size()+size, 0).Buf, entryHeaderBytes, encode)
}

// submit schedules a complete batch for proposal. A large batch, which has no ordering guarantee, is proposed
// immediately. Any other batch is queued after the writes collected so far.
func (w *writes) submit(b *Batch) {
	if b.large {
		w.propose(b)
		return
	}
	if w.batch.Len() > 0 {
		w.blobWindow.addWaiting(w.batch)
		w.closeBatch()
	}
	w.blobWindow.addWaiting(b)
	w.sealed = append(w.sealed, b)
}

// blobWindowBytes limits the total size of a blobWindow's batches in flight. The same limit applies separately to the
// batches that wait to be proposed.
const blobWindowBytes = 8 << 20

// blobWindow is the flow control for batches that were built around one large argument, and for batches that were
// closed early to precede them. It limits these batches by total bytes instead of by number (batchesInFlight). They
// cannot collect more writes while they wait, so many must be in flight to share one fsync.
type blobWindow struct {
	waiting, inFlight batchCount
}

type batchCount struct{ batches, bytes int }

// add includes b in the totals if sign is 1, and takes b out of the totals if sign is -1.
func (n *batchCount) add(b *Batch, sign int) {
	n.batches, n.bytes = n.batches+sign, n.bytes+sign*b.Size()
}

// addWaiting adds b to the number and total size of the batches that wait to be proposed. These totals provide the flow
// control for writes with large arguments.
func (w *blobWindow) addWaiting(b *Batch) {
	b.countedIn = &w.waiting
	b.countedIn.add(b, 1)
}

// markInFlight moves b from the waiting count to the in-flight count. It does nothing if the window does not count b.
func (w *blobWindow) markInFlight(b *Batch) {
	if b.countedIn != nil {
		w.remove(b)
		b.countedIn = &w.inFlight
		b.countedIn.add(b, 1)
	}
}

// remove subtracts b from the totals of waiting or in-flight batches, which provide the flow control for writes with
// large arguments. If neither total includes b, remove does nothing.
func (w *blobWindow) remove(b *Batch) {
	if b.countedIn != nil {
		b.countedIn.add(b, -1)
		b.countedIn = nil
	}
}
