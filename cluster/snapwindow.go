package cluster

import "time"

// Bounds of the bytes of a snapshot that are sent and not yet acknowledged.
const (
	snapWindowMin   = 64 << 10
	snapWindowFirst = 128 << 10
	snapWindowOld   = 1 << 20 // version 0.4 closes the link if it gets more
	snapWindowMax   = 16 << 20
)

// sendWindow limits the unacknowledged bytes of a transfer. A long link needs a large window to be full. But heartbeats
// cannot overtake bytes that the kernel or the network already holds, so a slow link needs a small one. The window
// therefore follows the queueing delay, which is the round-trip time above the shortest one seen: it doubles per round
// trip while the delay is below half of the target, and shrinks while it is above the target.
type sendWindow struct {
	bytes    int64
	target   time.Duration
	shortest time.Duration   // round trip; negative: none was measured
	flights  []inFlightChunk // oldest first
}

// inFlightChunk is a chunk of a snapshot that has been sent and not acknowledged yet.
type inFlightChunk struct {
	end      int64 // offset after the chunk
	inFlight int64 // unacknowledged bytes when it was sent, its own included
	sentAt   time.Duration
}

func newSendWindow(target time.Duration) sendWindow {
	return sendWindow{bytes: snapWindowFirst, target: target, shortest: -1}
}

// chunkBytes returns the size of a chunk. A window has several, so that acknowledgements arrive evenly.
func (w *sendWindow) chunkBytes() int64 { return min(w.bytes/4, snapChunkBytes) }

func (w *sendWindow) sent(f inFlightChunk) { w.flights = append(w.flights, f) }

// acknowledged adjusts the window, up to limit, after the receiver has acknowledged more bytes, which end at an offset.
func (w *sendWindow) acknowledged(end, more, limit int64, now time.Duration) {
	var last inFlightChunk
	for len(w.flights) > 0 && w.flights[0].end <= end {
		last, w.flights = w.flights[0], w.flights[1:]
	}
	if last.end == 0 {
		return
	}
	trip := now - last.sentAt
	if w.shortest < 0 || trip < w.shortest {
		w.shortest = trip
	}
	switch delay := trip - w.shortest; {
	case delay <= w.target/2:
		w.bytes = max(w.bytes, min(w.bytes+more, 2*last.inFlight+more)) // a window that is not used does not grow
	case delay > w.target:
		fits := int64(float64(last.inFlight) * float64(w.shortest+w.target) / float64(trip))
		w.bytes = min(w.bytes, max(fits, w.bytes-more/2))
	}
	w.bytes = min(max(w.bytes, snapWindowMin), limit)
}
