package resp

import (
	"time"
)

// session is the part of a connection that RESET resets.
type session struct {
	identity
	db             int
	wasKnown       bool // The client had logged in before a RESET, or in an earlier HTTP request.
	name           string
	libName        string
	libVer         string
	noEvict        bool
	noTouch        bool
	replyOff       bool
	readsHere      bool // READONLY
	skip           skipState
	takesRedirects bool // CLIENT MAINT_NOTIFICATIONS: it goes where it is told (redirect.go)
	wantsNoAddress bool // it wants no address
	multi          *multi
	watches        watchList
	watchLost      bool     // what was watched at another shard: the next transaction must not run
	imports        *imports // nil: it has not used HIMPORT

	created time.Duration
	active  time.Duration // last interaction
	last    *command
	once    [][]byte // the words before the command that is dispatched, if it is inside ONCE
}

// skipState is CLIENT REPLY SKIP.
type skipState uint8

const (
	skipNone skipState = iota
	skipNext           // the next command gets no reply
	skipThis
)

// advanceSkip is called for every command that is parsed.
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

// endMulti ends the transaction that is being queued, and what was watched for it.
func (s *session) endMulti() {
	if s.imports != nil {
		s.imports.endMulti(s.multi != nil && !s.multi.dirty && s.last.row.Flags&runsQueued != 0)
	}
	s.multi, s.watches = nil, watchList{}
}

// multiMem is the memory of the commands that a transaction has queued.
func (s *session) multiMem() int {
	if s.multi == nil {
		return 0
	}
	return s.multi.size
}
