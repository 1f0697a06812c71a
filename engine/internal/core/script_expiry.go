package core

// The leader may delay the log entry that expires a key (expire_schedule.go), and a read must not see such a key. The
// arguments of a script do not show which keys it reads. A script outside the log therefore checks each command that it
// calls, and starts again through the log if the command could see such a key.

// ScriptsExpireUpTo tells the scripts of View that deadlines up to unixMs have passed, although no entry has expired
// those keys yet. Zero means that no key is due.
func (e *Engine) ScriptsExpireUpTo(unixMs int64) { e.scripting.dueUpToMs = unixMs }

// ReadsUnknownKeys reports whether the read-only script of a command has called a command that may see any key, such as
// SCAN. The caller must then guard the whole script against due keys, as it guards such a command.
func (e *Engine) ReadsUnknownKeys(cmd *Command, args [][]byte) bool {
	s := &e.scripting
	return len(s.unknownKeyReaders) > 0 && cmd.Flags&ReadOnly != 0 && len(args) > 1 &&
		s.unknownKeyReaders[s.runHistoryKeyOf(cmd, args)]
}

// meetsDueKey reports whether a command of a script outside the log could see a key whose deadline has passed.
func (h *scriptHost) meetsDueKey(cmd *Command, args [][]byte) bool {
	c := h.caller
	s := &c.e.scripting
	if c.applying || s.dueUpToMs == 0 {
		return false
	}
	expires, mayExpire := c.e.Timers().Meets(h.db, cmd, args, s.dueUpToMs)
	if !mayExpire || h.isTentative() {
		return expires || mayExpire
	}

	// In a cache, some key is nearly always due, so each run of a script that scans or searches would enter the log.
	// Only the first run does, and the caller guards the later runs (ReadsUnknownKeys).
	k := s.runHistoryKeyOf(c.cmd, c.Args)
	if s.unknownKeyReaders[k] {
		return false
	}
	if s.unknownKeyReaders == nil {
		s.unknownKeyReaders = map[runHistoryKey]bool{}
	}
	s.unknownKeyReaders[k] = true
	return true
}
