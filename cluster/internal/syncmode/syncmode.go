// Package syncmode decides when the fsyncs of the log run in the background, so that reads need not wait for them.
//
// A network disk takes a millisecond or more for an fsync. A read needs three turns of the event loops of two nodes,
// and each turn would wait for an fsync of other clients' writes. But handing an fsync to another goroutine costs CPU
// time and delays the write, so a node does that only while its fsyncs are long and clients are reading. The clients of
// every node count, because this node may have to confirm their reads.
package syncmode

import "time"

const (
	// longSync is the duration from which an fsync counts as long. Such an fsync takes much longer than handing the
	// fsync to another goroutine.
	longSync = 500 * time.Microsecond
	// longSyncsMin is the number of consecutive long fsyncs after which the disk is treated as a network disk. The
	// mean duration is not used, because a single slow fsync on a fast disk would raise it too.
	longSyncsMin = 8
	// readerTicks is the number of ticks for which clients count as reading after a read. Ten reads per second are
	// enough to keep that state. With a longer time, each login or occasional read would move hundreds of fsyncs to
	// the background, where they cost more.
	readerTicks = 3
)

// Chooser observes the fsyncs and the reads of one node, to decide whether fsyncs should run in the background. The
// zero value is ready for use.
type Chooser struct {
	longSyncs  int    // the number of consecutive long fsyncs up to now, at most longSyncsMin
	readsUntil uint64 // the tick from which clients no longer count as reading
	announceAt uint64 // the earliest tick at which the peers are told about a read again
}

// TookSync records the duration of an fsync.
func (c *Chooser) TookSync(d time.Duration) {
	c.longSyncs = min(c.longSyncs+1, longSyncsMin)
	if d < longSync {
		c.longSyncs = 0
	}
}

// NoteRead records a read by a client of this node. It reports whether the caller must tell the peers that clients are
// reading, which is necessary at most once per tick.
func (c *Chooser) NoteRead(tick uint64) (mustAnnounce bool) {
	if tick < c.announceAt {
		return false
	}
	c.announceAt, c.readsUntil = tick+1, tick+readerTicks
	return true
}

// NotePeerRead records a peer's announcement that its clients are reading.
func (c *Chooser) NotePeerRead(tick uint64) { c.readsUntil = tick + readerTicks }

// AreLong reports whether the recent fsyncs were as long as those of a network disk.
func (c *Chooser) AreLong() bool { return c.longSyncs == longSyncsMin }

// WouldDelayReads reports whether an fsync on the event loop would probably keep reads waiting.
func (c *Chooser) WouldDelayReads(tick uint64) bool {
	return c.AreLong() && tick < c.readsUntil
}
