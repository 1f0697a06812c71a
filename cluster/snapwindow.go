package cluster

import "time"

// Bounds of the bytes of a snapshot that are sent and not yet acknowledged.
const (
	snapWindowMin   = 64 << 10
	snapWindowFirst = 128 << 10
	snapWindowOld   = 1 << 20 // version 0.4 closes the link if it gets more
	snapWindowMax   = 16 << 20
)

// sendWindow limits the unacknowledged bytes of a snapshot transfer. A high-latency connection needs a large window to
// use its bandwidth. But a low-bandwidth connection needs a small window, because heartbeats cannot overtake bytes
// that the kernel or the network already holds.
//
// The window therefore follows the queueing delay, which is the round-trip time minus the shortest one seen. It
// doubles per round trip while the delay is below half of the target, and shrinks while the delay is above the target.
type sendWindow struct {
	bytes    int64
	target   time.Duration
	shortest time.Duration   // the shortest round trip so far; negative: none was measured
	flights  []inFlightChunk // oldest first
}

// inFlightChunk is a chunk of a snapshot that has been sent and not acknowledged yet.
type inFlightChunk struct {
	end      int64 // offset after the chunk
	inFlight int64 // the unacknowledged bytes when the chunk was sent, including the chunk
	sentAt   time.Duration
}

func newSendWindow(target time.Duration) sendWindow {
	return sendWindow{bytes: snapWindowFirst, target: target, shortest: -1}
}

// chunkBytes returns the size of the next snapshot chunk. A window holds at least four chunks, so that
// acknowledgements arrive evenly.
func (w *sendWindow) chunkBytes() int64 { return min(w.bytes/4, snapChunkBytes) }

func (w *sendWindow) sent(f inFlightChunk) { w.flights = append(w.flights, f) }

// acknowledged resizes the window after the receiver has acknowledged the snapshot up to offset end. The argument more
// is the number of newly acknowledged bytes, and limit is the maximum window size.
func (w *sendWindow) acknowledged(end, more, limit int64, now time.Duration) {
	var last inFlightChunk
	for len(w.flights) > 0 && w.flights[0].end <= end {
		last = w.flights[0]
		w.flights = w.flights[1:]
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
