package core

// Only a log entry advances the engine's clock, so the clock stands still between writes. A read-only script that asks
// for the time therefore stops without a reply, and runs again through the log, as a long read-only script does. The
// node's own clock is no substitute, because it could be ahead of the next entry's time.

// MayReadClock implements lua.Host, and also serves TIME. Outside the log, it marks the script to run again through the
// log, and returns false. Without the callback of OnLong, the caller of View does not expect that, so the script gets
// the time of the last entry.
func (h *scriptHost) MayReadClock() bool {
	c := h.caller
	h.hasReadClock = true
	if c.applying || c.e.longScripts.askVerdict == nil {
		return true
	}
	c.isDeferred = true
	return false
}

// noteClockUse records whether a run of the read-only script k has asked for the time. If so, the next call starts in
// the log (readsThroughLog).
func (s *scripting) noteClockUse(k runHistoryKey, hasReadClock bool) {
	if !hasReadClock {
		delete(s.clockReaders, k)
		return
	}
	if s.clockReaders == nil {
		s.clockReaders = map[runHistoryKey]bool{}
	}
	s.clockReaders[k] = true
}
