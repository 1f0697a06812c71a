// Package hotkeys implements HOTKEYS, which finds the keys that cost this node the most CPU time and network traffic.
//
// A Tracker belongs to the event loop. It has no hook of its own in the path of a request: while a session is active,
// the server makes the logs of COMMANDLOG ask for every call, and passes those calls to Note. Requests therefore cost
// nothing extra while no session is active. The command rows are in package resp.
package hotkeys

import (
	"math/rand/v2"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/stats"
)

// Env is what a Tracker needs from its server. The Tracker calls the functions on the event loop.
type Env struct {
	// Rand selects the calls of a sample.
	Rand *rand.Rand
	// Now returns the time of the current loop iteration, by the monotonic clock and by the wall clock.
	Now func() (mono time.Duration, unixMs int64)
	// OnToggle is called after a session has started or stopped, so that the server starts or stops calling Note.
	OnToggle func()
}

// Tracker holds the current or the last tracking session of a node.
type Tracker struct {
	Env
	session *session  // nil before the first HOTKEYS START, and after HOTKEYS RESET
	keys    [8][]byte // a buffer for the keys of one call, so that Note does not allocate
}

// session is what the Tracker measures from HOTKEYS START until HOTKEYS STOP, or until the duration has passed.
type session struct {
	options

	isActive     bool
	began, ended usage
	time         metric // execution time, in nanoseconds
	bytes        metric // sizes of requests and replies
}

// usage is the CPU time that the process has used up to a point in time.
type usage struct {
	mono         time.Duration
	unixMs       int64
	user, system float64 // seconds
}

// metric has the totals of one kind of cost, and the keys with the highest cost.
type metric struct {
	all      int64 // the cost of all calls
	selected int64 // the cost of the calls in the selected hash slots
	sampled  int64 // the cost of the selected calls that were sampled
	keys     stats.Heaviest
}

// New returns a Tracker without a session.
func New(env Env) *Tracker { return &Tracker{Env: env} }

// IsActive reports whether a session has started and not stopped. Unlike Poll, IsActive ignores the session's duration
// and never calls OnToggle.
func (t *Tracker) IsActive() bool { return t.session != nil && t.session.isActive }

// Poll stops a session whose duration has passed, and then reports whether a session is active.
func (t *Tracker) Poll() bool { return t.IsActive() && !t.stopIfDue() }

func (t *Tracker) stopIfDue() bool {
	s := t.session
	end := s.began.mono + s.duration
	if now, _ := t.Now(); s.duration == 0 || now < end {
		return false
	}
	t.stop()
	s.ended.mono = end // no timer stops the session, so the end may be noticed much later
	return true
}

// Start runs HOTKEYS START with the arguments that follow the subcommand. hasSlots says whether the client uses cluster
// mode, which the option SLOTS requires.
func (t *Tracker) Start(args [][]byte, hasSlots bool, r engine.Reply) {
	if t.Poll() {
		r.Err("ERR hotkey tracking session already in progress")
		return
	}
	s := &session{isActive: true}
	if e := s.parse(args, hasSlots); e != "" {
		r.Err(e)
		return
	}
	s.began = t.usage()
	t.session = s
	t.OnToggle()
	r.OK()
}

// Stop runs HOTKEYS STOP. The results remain available to Get.
func (t *Tracker) Stop(r engine.Reply) {
	if !t.Poll() {
		r.Null()
		return
	}
	t.stop()
	r.OK()
}

func (t *Tracker) stop() {
	t.session.isActive = false
	t.session.ended = t.usage()
	t.OnToggle()
}

// Reset runs HOTKEYS RESET, which discards the results of a stopped session.
func (t *Tracker) Reset(r engine.Reply) {
	if t.Poll() {
		r.Err("ERR hotkey tracking session in progress, stop tracking first")
		return
	}
	t.session = nil
	r.OK()
}

// Get runs HOTKEYS GET, which reports the results of the active or the last session.
func (t *Tracker) Get(r engine.Reply) {
	if t.session == nil {
		r.Null()
		return
	}
	if t.Poll() {
		t.session.ended = t.usage()
	}
	t.session.reply(r)
}

func (t *Tracker) usage() (u usage) {
	u.mono, u.unixMs = t.Now()
	u.user, u.system = stats.CPUSeconds()
	return u
}

// Note adds one cost of a call to the session, and divides the cost evenly among the keys of the call. log is the log
// of COMMANDLOG that has measured the amount: nanoseconds for stats.SlowCalls, and bytes for the other logs. args is
// nil if the arguments are no longer known.
// REQUIRES: a session is active.
func (t *Tracker) Note(log int, cmd *engine.Command, amount int64, args [][]byte) {
	s := t.session
	m, isWanted := &s.bytes, s.tracksBytes
	if log == stats.SlowCalls {
		m, isWanted = &s.time, s.tracksTime
	}
	m.all += amount

	var keys [][]byte
	if args != nil {
		keys, _ = cmd.KeysOf(args, t.keys[:0]) // if a count of keys is invalid, the keys before that count still apply
		defer clear(t.keys[:])
	}

	if s.slots != nil && (len(keys) == 0 || !s.slots[engine.SlotOf(keys[0])]) {
		return
	}
	m.selected += amount

	if s.sampleRatio > 1 && t.Rand.Int64N(s.sampleRatio) > 0 {
		return
	}
	m.sampled += amount
	if isWanted {
		for _, key := range keys {
			m.keys.Add(key, amount/int64(len(keys)))
		}
	}
}
