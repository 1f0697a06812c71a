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

// entryRoom is the least number of bytes that Batch.Buffer has in front of the batch.
const entryRoom = 64

// blobSource is a Socket that may have the next argument in a Blob already.
type blobSource interface {
	TakeBlob(size int) (b wire.Blob, ok bool)
}

// beginBlob gives the incoming argument a Blob, if it is large and the limits allow that. Otherwise the input buffer
// grows with the bytes that arrive.
func (a *upload) beginBlob() {
	c := a.conn
	size, arrived := c.in.Incoming()
	if size < wire.BlobMin {
		return
	}
	if source, ok := c.sock.(blobSource); ok && arrived == 0 {
		if b, ok := source.TakeBlob(size); ok {
			c.in.UseBlob(b)
			return
		}
	}
	if !wire.DeservesBlob(size, arrived) || int64(size) > c.srv.clients.reserveMax() {
		return
	}
	earlier := 0
	if c.multi != nil {
		earlier = c.multi.size
	}
	c.in.ReadIntoBlob(earlier)
	c.count() // at once, because other connections may ask in the same turn
}

// reserveMax returns the largest buffer that the limits for clients allow for an announced size.
func (l *clients) reserveMax() int64 {
	if l.lim.clientBytes <= 0 {
		return l.lim.queryBuffer
	}
	return min(l.lim.queryBuffer, int64(l.lim.clientBytes-l.bytes))
}

// keepArgs returns arguments that stay valid while the connection waits for their command. Those in Blobs or in a large
// input buffer are not copied, because package wire never overwrites a buffer of that size.
func keepArgs(in *wire.Input, args [][]byte) [][]byte {
	if in.FrameBufferSize() < growInBackgroundMin || len(args) > input.ManyArgs {
		return in.Keep(args)
	}
	return slices.Clone(args)
}

// encodeInBlob is Conn.encode for a command that has a Blob. It returns nil if the command must be copied instead.
func encodeInBlob(c *Conn, cmd *command, db int, args [][]byte, size int) *Batch {
	blob, ok := c.in.TakeBlob(args)
	if !ok || cmd.row.Flags&engine.CatVectorSet != 0 { // vectors are packed
		return nil
	}
	argsAt := 0
	b := c.srv.writes.batchAround(blob, size, func(b *Batch) {
		b.enc.Admit(c.permit)
		b.limitMemory()
		b.markSender(&c.queue, c.id, cmd.row)
		argsAt = b.enc.Size()
		b.enc.Command(db, c.encodeAttributes(b, cmd, args))
		if !b.large && c.srv.engine().ConcernsLock(cmd.row, args) {
			b.enc.Sync()
		}
	})
	if b != nil {
		c.in.ReleaseBlobs()
		b.own(c, cmd, argsAt)
		c.srv.writes.submit(b)
	}
	return b
}

// batchAround returns a batch that lies in a Blob, and has the one operation that encode adds. size is that of the
// request. The result is nil if the Blob has too little room for the rest of the operation.
func (w *writes) batchAround(blob wire.Blob, size int, encode func(b *Batch)) *Batch {
	if size > len(blob.Buf) {
		return nil
	}
	b := &Batch{srv: w.srv, large: size > w.max}
	b.enc.Grow(size - len(blob.Bytes()) + entryRoom)
	if b.buffer = b.enc.Around(blob.Buf, blob.From, blob.To, entryRoom, func() { encode(b) }); b.buffer == nil {
		return nil
	}
	return b
}

// offerOriginals lets the keyspace keep arguments in Blobs, which are about to be copied into a batch.
func (b *Batch) offerOriginals(inBlobs [][]byte) {
	for _, arg := range inBlobs {
		b.enc.OfferOriginal(arg)
	}
	b.hasBlobs = b.hasBlobs || len(inBlobs) > 0
}

// Originals returns the value of engine.Entry.Originals for the batch's entry.
func (b *Batch) Originals() []engine.Original { return b.enc.Originals() }

// encodeLarge has encode add the one operation of a large batch, whose request has so many bytes. A batch with copies
// of Blobs gets a Buffer, so that the log does not copy them again.
func (b *Batch) encodeLarge(size int, encode func()) {
	if !b.hasBlobs {
		b.enc.Grow(b.Size() + size)
		encode()
		return
	}
	b.buffer = b.enc.Into(wire.NewBlob(b.Size()+size, 0).Buf, entryRoom, encode)
}

// submit proposes a batch that cannot grow: at once if it may be overtaken, else behind the writes gathered so far.
func (w *writes) submit(b *Batch) {
	if b.large {
		w.propose(b)
		return
	}
	if w.batch.Len() > 0 {
		w.window.admit(w.batch)
		w.closeBatch()
	}
	w.window.admit(b)
	w.sealed = append(w.sealed, b)
}

// blobWindowBytes bounds the batches of a blobWindow that are in flight, and likewise those that wait.
const blobWindowBytes = 8 << 20

// blobWindow limits by bytes, instead of by batchesInFlight, the batches in Blobs and those that were sealed early for
// them. Such batches can't grow while they wait, so many must be in flight to share a sync.
type blobWindow struct {
	waiting, inFlight batchCount
}

type batchCount struct{ batches, bytes int }

func (n *batchCount) add(b *Batch, sign int) {
	n.batches, n.bytes = n.batches+sign, n.bytes+sign*b.Size()
}

// admit adds a batch that is about to be sealed.
func (w *blobWindow) admit(b *Batch) {
	b.countedIn = &w.waiting
	b.countedIn.add(b, 1)
}

// proposed moves a batch to those in flight, if it is in the window.
func (w *blobWindow) proposed(b *Batch) {
	if b.countedIn != nil {
		w.remove(b)
		b.countedIn = &w.inFlight
		b.countedIn.add(b, 1)
	}
}

// remove takes a batch out, if it is in the window.
func (w *blobWindow) remove(b *Batch) {
	if b.countedIn != nil {
		b.countedIn.add(b, -1)
		b.countedIn = nil
	}
}
