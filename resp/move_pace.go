package resp

// The source shard of a database move pauses between the chunks of its copy, in favor of its clients. But the writes
// of those clients wait in memory until the copy is sent, and the move starts again if they exceed their limit.

const (
	// moveHeldBytesMax is the memory that writes may hold before the copy stops pausing. With a low limit for
	// replicas, the pauses end at 1/moveHeldShare of that limit.
	moveHeldBytesMax = 32 << 20
	moveHeldShare    = 8

	// moveBacklogShare lets the backlog of a move reach this fraction of the shard's data. The time of a copy grows
	// with the data, so a fixed limit would allow ever fewer writes per second. The manual asks to leave a tenth of
	// maxmemory unused.
	moveBacklogShare = 10
)

// backlogStartOffset returns the offset after which the backlog is kept for this replica. The offset is beyond the
// replica's own if the replica lags too far, and the replica is then disconnected.
func (f *replicaStream) backlogStartOffset() int64 {
	s := f.conn.srv
	limit := s.lim.replicaOutput.hard
	if limit <= 0 {
		return f.offset
	}

	// The time of a move between shards grows with the data, so its limit does too.
	if f.movingDB != nil {
		limit = max(limit, int64(s.engine().MemoryUsed()/moveBacklogShare))
	}
	return max(f.offset, s.engine().FeedLog().Last()-limit)
}

// mayPause reports whether an RDB transfer may pause in favor of clients. Only the move of a database to another shard
// pauses, and only while the writes since its snapshot hold little memory.
func (f *replicaStream) mayPause(transfer *fullSync) bool {
	if f.movingDB == nil || transfer.snapshot == nil {
		return false
	}

	s := f.conn.srv
	heldBytesMax := int64(moveHeldBytesMax)
	if limit := s.lim.replicaOutput.hard; limit > 0 {
		heldBytesMax = min(heldBytesMax, limit/moveHeldShare)
	}

	held := s.engine().FeedLog().Last() - f.offset
	if s.lim.maxMemory > 0 {
		// The snapshot retains overwritten values, which under a memory limit slow the writes or end the transfer. Even
		// a small write can retain a large value.
		overwritten := s.engine().Retained(transfer.snapshot)
		held += int64(overwritten.Certain + overwritten.Possible)
	}
	return held < heldBytesMax
}
