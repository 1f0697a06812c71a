package resp

import (
	"time"
)

// session is the part of a connection that RESET resets.
type session struct {
	identity
	refusedSetup *refusedSetup // refusedSetup is nil unless the session lacks a setup that the client has asked for.

	db        int
	wasKnown  bool // The client had logged in before a RESET, or in an earlier HTTP request.
	name      string
	libName   string
	libVer    string
	noEvict   bool
	noTouch   bool
	replyOff  bool
	readsHere bool // readsHere is true after the READONLY command.
	skip      skipState
	// takesRedirects is true if CLIENT MAINT_NOTIFICATIONS has enabled MOVING messages (redirect.go).
	takesRedirects bool
	wantsNoAddress bool // wantsNoAddress is true if the client wants MOVING messages without an address.
	multi          *multi
	watches        watchList
	// watchLost is true if a WATCH on another shard was lost, so that the next EXEC must abort.
	watchLost bool
	imports   *imports // imports is nil until the client uses HIMPORT.

	created time.Duration
	active  time.Duration // last interaction
	last    *command
	// once holds the prefix "ONCE session number" while the wrapped command is dispatched, and is nil otherwise.
	once [][]byte
}

// skipState tracks which command's reply CLIENT REPLY SKIP suppresses.
type skipState uint8

const (
	skipNone skipState = iota
	skipNext           // the next command gets no reply
	skipThis
)

// advanceSkip advances the CLIENT REPLY SKIP state, so that exactly one reply is suppressed. It is called for every
// parsed command.
func (s *session) advanceSkip() {
	switch s.skip {
	case skipNext:
		s.skip = skipThis
	case skipThis:
		s.skip = skipNone
	}
}

// silent reports whether the client wants no reply (CLIENT REPLY OFF or SKIP).
func (s *session) silent() bool { return s.replyOff || s.skip == skipThis }

// endMulti leaves the MULTI state and forgets the watched keys.
func (s *session) endMulti() {
	if s.imports != nil {
		s.imports.endMulti(s.multi != nil && !s.multi.dirty && s.last.row.Flags&runsQueued != 0)
	}
	s.multi = nil
	s.watches = watchList{}
}

// multiMem is the memory of the commands that a transaction has queued.
func (s *session) multiMem() int {
	if s.multi == nil {
		return 0
	}
	return s.multi.size
}
