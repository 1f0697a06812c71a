package resp

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/logtime"
)

// expiryGuard keeps reads and client-side caches from seeing keys whose expiry the leader holds back. Package logtime
// explains the mechanism.
type expiryGuard struct {
	logtime.Ticker
	srv *Server
}

// timers is the part of engine.Timers that concerns reads (engine/internal/core/expire_schedule.go).
type timers interface {
	Held() (firstMs, lastMs int64)
	Meets(db int, cmd *engine.Command, args [][]byte, upToMs int64) (meets, mayMeet bool)
	AnyDue(upToMs int64, matches func(key []byte) bool) bool
	WalkBacklog(visit func(key []byte) bool) (more bool)
}

func timersOf(e *engine.Engine) timers { return engine.Timers(e).(timers) }

// dueMs returns the time up to which keys have expired although the state still shows them, or 0 if there are none.
func (g *expiryGuard) dueMs() int64 {
	e := g.srv.engine()
	g.Observe(e.ClockMs(), g.srv.now.UnixMs)
	firstMs, lastMs := timersOf(e).Held()
	if upToMs := min(g.LeaderMs(g.srv.now.UnixMs), lastMs); firstMs <= upToMs {
		return upToMs
	}
	return 0
}

// meets reports whether a read could see a key that has expired by upToMs, which is the result of dueMs.
func (g *expiryGuard) meets(cmd *command, db int, args [][]byte, upToMs int64) bool {
	if cmd == watchCommand {
		cmd = g.srv.table.find(args[0])
	}
	meets, mayMeet := timersOf(g.srv.engine()).Meets(db, cmd.row, args, upToMs)
	return meets || mayMeet && !g.AdmitsUnknownKeys()
}

// delays reports whether the read at the front of a queue must wait for a tick. A read that runs with a batch already
// has the time of that batch's entry.
func (g *expiryGuard) delays(q *queue) bool {
	r, upToMs := q.Front(), g.dueMs()
	switch {
	case upToMs == 0 || r.Op.batch != nil || g.IsOver(r.Op.expiry):
		return false
	case r.Op.exec != nil:
		return slices.ContainsFunc(r.Op.exec.steps, func(st queuedCommand) bool {
			return st.cmd.kind != kindSession && g.meets(st.cmd, st.db, st.args, upToMs)
		})
	}
	return g.meets(r.Op.cmd, int(r.Op.db), q.Args(r, g.srv.reads.args[:0]), upToMs)
}

// Now implements logtime.Node.
func (g *expiryGuard) Now() (time.Duration, int64) { return g.srv.now.Mono, g.srv.now.UnixMs }

// StateMs implements logtime.Node.
func (g *expiryGuard) StateMs() int64 { return g.srv.engine().ClockMs() }

// Held implements logtime.Node.
func (g *expiryGuard) Held() (firstMs, lastMs int64) { return timersOf(g.srv.engine()).Held() }

// IsCached implements logtime.Node.
func (g *expiryGuard) IsCached(upToMs int64) bool {
	return timersOf(g.srv.engine()).AnyDue(upToMs, g.srv.pushes.tracking.Concerns)
}

// Propose implements logtime.Node. The tick overtakes waiting writes, so that a read is not throttled with them.
func (g *expiryGuard) Propose(done func(failed bool)) {
	b := g.srv.writes.unblocking()
	b.whenDone = append(b.whenDone, done)
}
