package resp

import (
	"slices"

	"github.com/laurocaetano/foxtail/resp/internal/stream"
)

// A reply that is too large to be buffered leaves piece by piece (package stream). The next piece is produced only when
// the socket has taken the previous one. RESP cannot take back the beginning of a reply, so a stream that fails closes
// its connection, and the client sees an incomplete reply.

// suspend is called when the job's goroutine has produced a piece that is not the last one.
func (j *readJob) suspend() {
	if c, b := j.conn, &j.conn.srv.backgroundReads; !j.run.Stopped() && !c.out.IsStreaming() {
		// The job now depends on its client, so it must not keep other reads waiting, and cannot start again.
		b.running = slices.DeleteFunc(b.running, func(x *readJob) bool { return x == j })
		j.record()
		c.out.BeginStream(c.srv.scratch)
		c.queueFlush()
	}
	j.isSuspended = true
	j.resume()
}

// resume continues a suspended job if the output has room for the job's piece, or if the job has to unwind.
func (j *readJob) resume() {
	out := j.conn.out.Sendable()
	if !j.isSuspended || out.Len() > 0 && !j.run.Stopped() {
		return
	}
	if j.isSuspended = false; !j.run.Stopped() {
		out.Raw(j.reply.Piece())
		j.conn.queueFlush()
	}
	j.conn.srv.backgroundReads.step(j)
}

// relayMin is the size from which the reply of another shard is passed on before its end has arrived. A smaller reply
// is buffered, so that the read can be repeated if the other node fails.
const relayMin = 4 << 20

// beginRelay begins to pass on the incomplete message in f.in, if that is a large reply which the client gets
// unchanged.
func (f *forwardSession) beginRelay() bool {
	if len(f.in) < relayMin || f.in[0] == '>' || f.in[0] == '-' || !f.isFirst() || len(f.calls) == 0 {
		return false
	}
	c, call := f.conn, f.calls[0]
	isRewritten := call.hop != nil || len(call.after) > 0 || call.sofar != nil ||
		call.cmd.needsCursors(c.sock, call.args)
	if op := &c.queue.Front().Op; op.forwarded != call || op.silent || call.skip > 0 || isRewritten {
		return false
	}
	f.relay, f.in = stream.NewRelay(f.in, f.sock), nil
	c.out.BeginStream(c.srv.scratch)
	return true
}

// continueRelay passes on as much of the reply as the output has room for, and reports whether the call is finished.
func (f *forwardSession) continueRelay() (done bool) {
	c, call := f.conn, f.calls[0]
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
