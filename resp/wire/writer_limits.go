package wire

import "sync/atomic"

// A large output is a list of pieces, not one buffer. A buffer that grew would be copied as a whole, which takes twice
// the memory and makes the garbage collector, and so the event loop, wait. Pieces are also freed as they are sent.
const (
	sealMin = 256 << 10 // size of a piece
	// the size of the first piece on the event loop, so that ordinary pipelines reuse their buffers
	sealFirst = 2 * replySizeMax

	// unbudgetedMax is how much a writer may copy even when the Budget is used up, so that one client with a huge
	// reply does not make the ordinary replies of others fail.
	unbudgetedMax = 1 << 20
	// Overdraft is how far output that can't be replaced by an error may exceed the Budget. It leaves room for the
	// replies that follow a refused read.
	Overdraft = 8 << 20
)

// Budget limits the total reply memory of all writers that share a Scratch, including those created through Apart.
// Writers charge it piece by piece while they build a reply. The server recomputes the usage in each event loop
// iteration, so a writer that is dropped without a refund leaks nothing.
type Budget struct {
	// IsHeapFull reports whether the process is near its memory limit. Any goroutine calls it.
	IsHeapFull func() bool

	size, left atomic.Int64
}

// Set sets the size of the budget, and how much of it is in use.
func (b *Budget) Set(size, used int) {
	b.size.Store(int64(size))
	b.left.Store(int64(size - used))
}

// Left returns the unused bytes, which may be negative.
func (b *Budget) Left() int { return int(b.left.Load()) }

// Charge takes n bytes from the budget.
func (b *Budget) Charge(n int) { b.left.Add(-int64(n)) }

func (s *Scratch) charge(n int) {
	if s != nil && s.Budget != nil {
		s.Budget.Charge(n)
		s.charged.Add(int64(n))
	}
}

// Charged returns how much the writer of a Scratch made by Apart has charged. Any goroutine may call it.
func (s *Scratch) Charged() int { return int(s.charged.Load()) }

// refusesRef reports whether a writer that already references rest bytes must not reference more stored values.
// References normally cost no memory, but they keep overwritten values alive. They are therefore refused only if they
// exceed the Budget and the heap is nearly full.
func (s *Scratch) refusesRef(rest int) bool {
	return s != nil && s.Budget != nil && int64(rest) > s.Budget.size.Load() && s.Budget.IsHeapFull()
}

// Copied returns the number of output bytes that this writer has copied. It excludes referenced stored values and
// unused capacity.
func (w *Writer) Copied() int { return len(w.buf) + w.owned }

// BeginLimited begins a reply that is dropped if it copies more than n bytes, or more than the Budget has left.
func (w *Writer) BeginLimited(n int) {
	w.limited = true
	w.refused = false
	w.begun = w.Mark()
	w.copyMax = w.Copied() + n
	w.limit = min(w.limit, len(w.buf)+n)
}

// LimitExceeded reports whether the limited reply was dropped.
func (w *Writer) LimitExceeded() bool { return w.exceeded }

// Refused reports whether the last limited reply was dropped because of the Budget.
func (w *Writer) Refused() bool { return w.refused }

// EndLimited ends the limited reply and reports whether it was dropped.
func (w *Writer) EndLimited() (dropped bool) {
	if dropped = w.exceeded; dropped {
		w.Rollback(w.begun)
	}
	w.limited = false
	w.exceeded = false
	w.setLimit()
	return dropped
}

// Overflowed reports whether more than UnsentMax bytes were unsent, or the Budget was exceeded outside a limited reply.
// Then the output is lost.
func (w *Writer) Overflowed() bool { return w.over }

// Overflow drops the unsent output. The connection must be closed.
func (w *Writer) Overflow() {
	w.shared.charge(-w.owned)
	w.buf = w.buf[:0]
	w.sent = 0
	w.over = true
	w.refs, w.rest, w.owned = nil, 0, 0
}

func (w *Writer) pieceSize() int {
	if w.owned > 0 || w.shared != nil && w.shared.apart {
		return sealMin
	}
	return sealFirst
}

func (w *Writer) setLimit() {
	w.limit = min(w.pieceSize(), w.shared.unsentMax()-w.owned)
	if w.limited {
		w.limit = min(w.limit, w.copyMax-w.owned)
	}
}

// fits reports whether n more bytes can be appended without a check.
func (w *Writer) fits(n int) bool { return len(w.buf)+n <= w.limit && !w.over && !w.exceeded }

// check drops output that exceeds a limit, or begins the next piece.
func (w *Writer) check() {
	switch {
	case w.over, w.Copied() > w.shared.unsentMax():
		w.Overflow()
	case w.exceeded, w.limited && w.Copied() > w.copyMax:
		w.exceeded = true
		w.Rollback(w.begun)
	case len(w.buf) <= w.pieceSize():
	case w.isOverBudget():
		w.refuse()
	default:
		w.seal()
	}
	w.setLimit()
}

func (w *Writer) isOverBudget() bool {
	if w.shared == nil || w.shared.Budget == nil {
		return false
	}
	b := w.shared.Budget
	own := w.Copied()
	left := min(b.Left()-len(w.buf), int(b.size.Load())-own)
	if w.limited {
		return left < 0 && own > unbudgetedMax
	}
	return left < -Overdraft && own > unbudgetedMax
}

// refuse handles an exhausted Budget. It drops only the current reply if that began with BeginLimited, and otherwise
// all output.
func (w *Writer) refuse() {
	if !w.limited {
		w.Overflow()
		return
	}
	w.exceeded = true
	w.refused = true
	w.Rollback(w.begun)
}

// seal moves the current buffer to the list of finished output pieces, charges it to the Budget, and starts a new
// buffer.
func (w *Writer) seal() {
	first := len(w.refs) // Find the first reference inside the buffer. Earlier references stay unchanged.
	for first > 0 && w.refs[first-1].at > 0 {
		first--
	}

	inside := append([]bulkRef(nil), w.refs[first:]...)
	from := w.sent
	w.refs = w.refs[:first]
	// The buffer is split around its references, and each part becomes a reference that the Writer owns (true). All
	// offsets become 0, which places the pieces before the content of the new buffer.
	for _, ref := range inside {
		if ref.at > from {
			w.refs = append(w.refs, bulkRef{0, w.buf[from:ref.at], true})
		}
		from, ref.at = ref.at, 0
		w.refs = append(w.refs, ref)
	}
	if from < len(w.buf) {
		w.refs = append(w.refs, bulkRef{0, w.buf[from:], true})
	}

	n := len(w.buf) - w.sent
	w.rest += n
	w.owned += n
	w.shared.charge(n)
	w.buf = make([]byte, 0, sealMin+replySizeMin)
	w.sent = 0
}

// drops reports whether appending n bytes is pointless because the output has overflowed or the reply would exceed its
// limit. In the second case it marks the reply as dropped.
func (w *Writer) drops(n int) bool {
	if w.limited && w.Copied()+n > w.copyMax {
		w.exceeded = true
	}
	return w.over || w.exceeded
}

func appendInPieces[T string | []byte](w *Writer, p T) {
	for len(p) > 0 && !w.drops(len(p)) {
		b := w.take()
		n := min(len(p), max(w.limit+1-len(b), 1))
		w.buf, p = append(b, p[:n]...), p[n:]
	}
}

func bulkInPieces[T string | []byte](w *Writer, p T) {
	if !w.drops(len(p)) {
		w.buf = w.header('$', len(p))
		appendInPieces(w, p)
		w.Raw(crlf)
	}
}
