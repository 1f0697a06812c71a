package wire

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/input"
)

const (
	// BlobMin is the size from which an argument may be read into a Blob.
	BlobMin = 64 << 10
	// blobShare limits the memory that a client can claim just by announcing a length: a Blob is allocated only after
	// 1/blobShare of the argument has arrived.
	blobShare = 128
	// blobRoom is the least room on each side of a Blob's argument.
	blobRoom = 256
	// blobReadSizeMax bounds one read into a Blob, so that other connections get their turn.
	blobReadSizeMax = 1 << 20
	// readAheadMax is how much a read may take beyond the end of a Blob, to save a read for the command's rest.
	readAheadMax = blobRoom
)

// Blob is a buffer for one large argument, Buf[From:To]. The argument never changes once it is complete, and the buffer
// is never reused. The bytes around the argument are room in which a log entry can be built. They are not cleared.
type Blob struct {
	Buf      []byte
	From, To int
}

// NewBlob allocates a Blob for an argument of size bytes. before is the number of bytes that precede the argument in
// its request or transaction. The Blob reserves room for those bytes only if they are at most 1/32 of size.
func NewBlob(size, before int) Blob {
	room := blobRoom + size/512
	from := room
	if before <= size/32 {
		from += before
	}
	buf := uncleared(from + size + room)
	return Blob{Buf: buf[:cap(buf)], From: from, To: from + size}
}

// DeservesBlob reports whether an argument of size bytes should get a buffer of its full size now: it must be large,
// and at least 1/blobShare of it must have arrived.
func DeservesBlob(size, arrived int) bool { return size >= BlobMin && arrived >= size/blobShare }

// Bytes returns the argument.
func (b Blob) Bytes() []byte { return b.Buf[b.From:b.To:b.To] }

// Is reports whether arg is the argument itself, and not a copy.
func (b Blob) Is(arg []byte) bool {
	return len(arg) > 0 && len(arg) == b.To-b.From && &arg[0] == &b.Buf[b.From]
}

// blobs tracks the large arguments of an Input that have their own buffers. The input buffer holds the RESP headers of
// these arguments, but not their bytes.
type blobs struct {
	open    []placedBlob // the Blobs of the command that is being received
	size    int          // the total length of the arguments in open
	lacking int          // the bytes of the last open Blob that have not arrived yet
	done    []placedBlob // the Blobs of the last complete command that had any
	memory  int          // the total buffer size of open and done

	ahead *splitFrame // the part of the incomplete command that Growth has split; may be nil

	// nextRead is a shorter size for the first read after a command with a Blob; 0: none. The next command is probably
	// similar, and bytes that are read together with its header must be copied.
	nextRead int
}

// placedBlob is a Blob with the number of its argument.
type placedBlob struct {
	Blob
	arg int
}

// Incoming returns the size of the argument that is arriving, and how much of it has arrived. Both are 0 if there is
// none, or if it has a Blob. REQUIRES: the last call of Next returned neither a command nor an error.
func (in *Input) Incoming() (size, arrived int) {
	if in.left == 0 || in.bulk <= len(in.buf)-in.pos || in.discarded != nil {
		return 0, 0
	}
	return in.bulk, len(in.buf) - in.pos
}

// ReadIntoBlob moves the incoming argument to a new Blob, into which Space directs its remaining bytes. earlier is the
// size of the transaction so far. REQUIRES: Incoming reports an argument.
func (in *Input) ReadIntoBlob(earlier int) {
	b := NewBlob(in.bulk, earlier+in.pos-in.head+in.blobs.size)
	in.blobs.lacking = in.bulk - copy(b.Bytes(), in.buf[in.pos:])
	in.UseBlob(b)
}

// UseBlob makes b the content of the argument that is being received. Parsing continues with the CRLF after the
// argument. REQUIRES: Incoming reports an argument of b's size, of which nothing has arrived.
func (in *Input) UseBlob(b Blob) {
	s := &in.blobs
	s.open = append(s.open, placedBlob{b, in.args - in.left})
	s.size += in.bulk
	s.memory += len(b.Buf)
	in.buf = in.buf[:in.pos]
	in.bulk = 0
	if in.shared.holder == in {
		in.Park()
	} else if in.framed() <= parkedSizeMax && cap(in.buf) > 2*parkedSizeMax {
		in.buf = bytes.Clone(in.buf[in.head:])
		in.rebase()
	}
}

// IsInBlob reports whether the next bytes belong to an argument that has a Blob.
func (in *Input) IsInBlob() bool { return in.blobs.lacking > 0 }

// space returns the part of the incomplete Blob into which the next socket read should go.
func (s *blobs) space() []byte {
	b := &s.open[len(s.open)-1]
	return b.Buf[b.To-s.lacking:][:min(s.lacking+readAheadMax, blobReadSizeMax)]
}

// filled records that n bytes were read into the slice that space returned. It returns the bytes that lie beyond the
// end of the argument.
func (s *blobs) filled(n int) (beyond []byte) {
	b := &s.open[len(s.open)-1]
	extra := max(0, n-s.lacking)
	s.lacking -= n - extra
	return b.Buf[b.To:][:extra]
}

// splitFrame is the progress of splitting a RESP request into arguments: the arguments so far, and where the next one
// starts.
type splitFrame struct {
	args [][]byte
	next int // the offset of the next argument in the frame, if there are args
}

// cut continues to split a frame until it has count arguments. REQUIRES: these arguments are complete and valid.
func (s *blobs) cut(from splitFrame, frame []byte, count int) splitFrame {
	total, i := length(frame, 0)
	args := slices.Grow(from.args, total-len(from.args))
	// open lists the arguments that have their own buffers (Blobs). The frame has the header and the final CRLF of such
	// an argument, but not its bytes, so the argument's length in the frame is 0.
	open := s.open
	for len(open) > 0 && open[0].arg < len(args) {
		open = open[1:]
	}

	for i = max(i, from.next); len(args) < count; {
		n, start := length(frame, i)
		if len(open) > 0 && open[0].arg == len(args) {
			args, open, n = append(args, open[0].Bytes()), open[1:], 0
		} else {
			args = append(args, frame[start:start+n:start+n])
		}
		i = start + n + 2
	}
	return splitFrame{args, i}
}

// finish marks the Blobs of the current command as complete, and returns the total length of their arguments.
func (s *blobs) finish() (size int) {
	size = s.size
	s.nextRead = 4<<10 + s.size/blobShare
	s.release()
	s.open, s.done = s.done, s.open
	s.size = 0
	s.lacking = 0
	return size
}

func (s *blobs) release() {
	for _, b := range s.done {
		s.memory -= len(b.Buf)
	}
	s.done = nil
}

// ReleaseBlobs ends the Input's use of the Blobs of complete commands. Their arguments stay valid.
func (in *Input) ReleaseBlobs() { in.blobs.release() }

// TakeBlob returns the Blob of a command that has exactly one. Only the first call for a command succeeds, because the
// room around the argument belongs to the caller from then on.
func (in *Input) TakeBlob(args [][]byte) (b Blob, ok bool) {
	s := &in.blobs
	if len(s.done) != 1 || s.done[0].arg < 0 || !slices.ContainsFunc(args, s.done[0].Is) {
		return Blob{}, false
	}
	s.done[0].arg = -1
	return s.done[0].Blob, true
}

// InBlobs returns the arguments of the last command that lie in Blobs.
func (in *Input) InBlobs(args [][]byte) (large [][]byte) {
	done := in.blobs.done
	for i := 0; i < len(args) && len(done) > 0; i++ {
		if done[0].Is(args[i]) {
			large, done = append(large, args[i]), done[1:]
		}
	}
	return large
}

// Keep returns a version of args that stays valid after further reads. It copies the arguments, except those whose
// memory the Input never reuses: arguments in Blobs, and those of a command with hundreds of thousands of arguments.
func (in *Input) Keep(args [][]byte) [][]byte {
	if len(args) > input.ManyArgs {
		return args
	}
	done := in.blobs.done
	if len(done) == 0 {
		return engine.CloneArgs(args)
	}

	// The arguments in Blobs are replaced by nil for the copying. Their changed length then shows which to put back.
	others := slices.Clone(args)
	for i, a := range args {
		if len(done) > 0 && done[0].Is(a) {
			others[i], done = nil, done[1:]
		}
	}

	kept := engine.CloneArgs(others)
	for i, a := range args {
		if len(a) != len(kept[i]) {
			kept[i] = a
		}
	}
	return kept
}

// FrameBufferSize returns the capacity of the connection's private input buffer. It excludes the separate buffers of
// large arguments (Blobs).
func (in *Input) FrameBufferSize() int {
	if in.shared.holder == in {
		return cap(in.own)
	}
	return cap(in.buf)
}
