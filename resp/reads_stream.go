package resp

import (
	"slices"

	"github.com/laurocaetano/foxtail/resp/internal/stream"
)

// A reply that is too large to be buffered leaves piece by piece (package stream). The next piece is produced only when
// the socket has taken the previous one. RESP cannot take back the beginning of a reply, so a stream that fails closes
// its connection, and the client sees an incomplete reply.

// suspend is called when a background read has produced a chunk of a streamed reply and more chunks follow. The job
// pauses until the connection's output has room for the chunk.
func (j *readJob) suspend() {
	c := j.conn
	b := &c.srv.backgroundReads
	if !j.run.Stopped() && !c.out.IsStreaming() {
		// The job now depends on its client, so it must not keep other reads waiting, and cannot start again.
		b.running = slices.DeleteFunc(b.running, func(x *readJob) bool { return x == j })
		j.record()
		c.out.BeginStream(c.srv.scratch)
		c.queueFlush()
	}
	j.isSuspended = true
	j.resume()
}

// resume continues a background read that is paused in the middle of a streamed reply, once the previous chunk has
// been sent. A canceled job continues at once, so that its goroutine can exit.
func (j *readJob) resume() {
	out := j.conn.out.Sendable()
	if !j.isSuspended || out.Len() > 0 && !j.run.Stopped() {
		return
	}
	j.isSuspended = false
	if !j.run.Stopped() {
		out.Raw(j.reply.Piece())
		j.conn.queueFlush()
	}
	j.conn.srv.backgroundReads.step(j)
}

// relayMin is the size from which the reply of another shard is passed on before its end has arrived. A smaller reply
// is buffered, so that the read can be repeated if the other node fails.
const relayMin = 4 << 20

// beginRelay starts streaming another shard's partly received reply to the client, and reports whether it did. Only a
// reply of at least relayMin bytes that needs no rewriting is streamed.
func (f *forwardSession) beginRelay() bool {
	if len(f.in) < relayMin || f.in[0] == '>' || f.in[0] == '-' || !f.isFirst() || len(f.calls) == 0 {
		return false
	}
	c := f.conn
	call := f.calls[0]
	isRewritten := call.hop != nil && isHop(f.in) || len(call.after) > 0 || call.sofar != nil ||
		call.cmd.needsCursors(c.sock, call.args)
	if op := &c.queue.Front().Op; op.forwarded != call || op.silent || call.skip > 0 || isRewritten {
		return false
	}
	f.relay, f.in = stream.NewRelay(f.in, f.sock), nil
	c.out.BeginStream(c.srv.scratch)
	return true
}

// continueRelay copies as much of another shard's streamed reply to the client as the output buffer allows. It reports
// whether the reply is complete.
func (f *forwardSession) continueRelay() (done bool) {
	c := f.conn
	call := f.calls[0]
	for out := c.out.Sendable(); !f.relay.IsComplete(); {
		if out.Len() >= stream.PieceBytes {
			f.sock.WantRead(false)
			return false
		}
		piece, err := f.relay.Next()
		if err != nil {
			f.lost()
			return false
		}
		if len(piece) == 0 {
			f.sock.WantRead(true)
			return false
		}
		out.Raw(piece)
	}
	f.in, f.relay = f.relay.Rest(), nil
	f.sock.WantRead(true)
	c.out.EndStream()
	f.endCall()
	call.finish(c, true, []byte("+OK\r\n")) // The reply is sent, and was neither an error nor null.
	return true
}
