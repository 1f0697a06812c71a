package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// pause is CLIENT PAUSE: clients, or only their writes, wait until a time.
type pause struct {
	on    bool
	all   bool
	until time.Duration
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

// paused counts the clients that wait for the end of the pause.
func (s *Server) paused() (n int) {
	if s.pause.on {
		s.clients.each(func(c *Conn) {
			if !c.queue.empty() {
				if r := &c.queue.requests[len(c.queue.requests)-1]; r.kind == requestPostponed && s.pause.stops(c, r.cmd, c.queue.postponed) {
					n++
				}
			}
		})
	}
	return n
}

func (s *Server) endPause() {
	if s.pause.on {
		s.pause = pause{}
		s.clients.retryPostponed()
	}
}

// startPause begins a pause or prolongs the one that is on; the stricter kind stays, as in
// Redis.
func (s *Server) startPause(d time.Duration, all bool) {
	p := &s.pause
	p.all = p.on && p.all || all
	p.until = max(p.until, s.now.Mono+d)
	p.on = true
}
