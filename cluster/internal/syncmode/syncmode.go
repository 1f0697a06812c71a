// Package syncmode decides when the fsyncs of the log run in the background for the sake of reads.
//
// A network disk takes a millisecond or more for an fsync. A read needs three turns of the event loops of two nodes,
// and each turn would wait for an fsync of other clients' writes. But handing an fsync to another goroutine costs CPU
// time and delays the write, so a node does that only while its fsyncs are long and clients are reading. The clients of
// every node count, because this node may have to confirm their reads.
package syncmode

import "time"

const (
	// longSync is the duration from which an fsync takes much longer than the change of goroutines.
	longSync = 500 * time.Microsecond
	// longSyncsMin is the number of consecutive long fsyncs that show a network disk. A mean would also rise after a
	// single hiccup of a fast disk.
	longSyncsMin = 8
	// readerTicks is how long a read counts. The time covers ten reads per second. With a longer time, each login or
	// occasional read would make hundreds of fsyncs more expensive.
	readerTicks = 3
)

// Chooser observes the fsyncs and the reads of one node. The zero value is ready for use.
type Chooser struct {
	longSyncs  int    // the number of consecutive long fsyncs up to now, at most longSyncsMin
	readsUntil uint64 // the tick from which clients no longer count as reading
	announceAt uint64 // the tick from which a read is announced again
}

// TookSync records the duration of an fsync.
func (c *Chooser) TookSync(d time.Duration) {
	if c.longSyncs = min(c.longSyncs+1, longSyncsMin); d < longSync {
		c.longSyncs = 0
	}
}

// NoteRead records a read of one of this node's clients, and reports whether the caller must tell the peers.
func (c *Chooser) NoteRead(tick uint64) (mustAnnounce bool) {
	if tick < c.announceAt {
		return false
	}
	c.announceAt, c.readsUntil = tick+1, tick+readerTicks
	return true
}

// NotePeerRead records a peer's announcement that its clients are reading.
func (c *Chooser) NotePeerRead(tick uint64) { c.readsUntil = tick + readerTicks }

// WouldDelayReads reports whether an fsync on the event loop would probably keep reads waiting.
func (c *Chooser) WouldDelayReads(tick uint64) bool {
	return c.longSyncs == longSyncsMin && tick < c.readsUntil
}
