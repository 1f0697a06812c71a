package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// pause is CLIENT PAUSE: clients, or only their writes, wait until a time.
type pause struct {
	*env
	clients *clients
	bell    *turn.Bell

	on    bool
	all   bool
	until time.Duration
}

func (p *pause) init(e *env, clients *clients) {
	*p = pause{env: e, clients: clients, bell: e.flushing.AddIdle(p.turn)}
}

func (p *pause) turn(now time.Duration) turn.Wake {
	if now < p.until {
		return turn.At(p.until)
	}
	p.end()
	return turn.Idle()
}

// stops reports whether a command has to wait. CLIENT goes through, or no client could end the
// pause.
func (p *pause) stops(c *Conn, cmd *command, args [][]byte) bool {
	switch {
	case !p.on || cmd.row.Flags&duringPause != 0:
		return false
	case p.all:
		return true
	case cmd.kind == kindWrite:
		return c.multi == nil && !c.srv.engine().ChangesNoData(cmd.row, args)
	case cmd.row.Flags&runsQueued != 0 && c.multi != nil:
		for i := range c.multi.steps {
			if st := &c.multi.steps[i]; st.cmd.kind == kindWrite && !c.srv.engine().ChangesNoData(st.cmd.row, st.args) {
				return true
			}
		}
	}
	return cmd.row.Flags&(publishes|engine.MayReplicate) != 0
}

// waiting counts the clients that wait for the end of the pause.
func (p *pause) waiting() (n int) {
	if p.on {
		p.clients.each(func(c *Conn) {
			if !c.queue.empty() {
				r := &c.queue.requests[len(c.queue.requests)-1]
				if r.kind == requestPostponed &&
					p.stops(c, r.cmd, c.queue.postponed) {
					n++
				}
			}
		})
	}
	return n
}

func (p *pause) end() {
	if p.on {
		p.on, p.all, p.until = false, false, 0
		p.clients.retryPostponed()
	}
}

// start begins a pause or prolongs the one that is on; the stricter kind stays, as in
// Redis.
func (p *pause) start(d time.Duration, all bool) {
	p.all = p.on && p.all || all
	p.until = max(p.until, p.now.Mono+d)
	p.on = true
	p.bell.Ring()
}
