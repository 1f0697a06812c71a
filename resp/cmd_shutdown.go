package resp

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

const errShutdown engine.Error = "ERR Errors trying to SHUTDOWN. Check logs."

var _ = sessionCommand("shutdown", -1, admin|engine.NoMulti|engine.AllowBusy, cmdShutdown)

// cmdShutdown implements SHUTDOWN for this node. As in Redis, success has no reply: client libraries treat a closed
// connection as success and any reply as an error. An RDB file that SAVE or a save point requires is therefore written
// first. If that fails, only an in-memory node cancels the shutdown, because other nodes still have their log.
func cmdShutdown(c *Conn, args [][]byte, r engine.Reply) {
	given := map[string]bool{}
	for _, a := range args[1:] {
		i := slices.IndexFunc(shutdownOptions, func(o string) bool { return engine.EqualFold(a, o) })
		if i < 0 {
			r.Err(engine.ErrSyntax)
			return
		}
		given[shutdownOptions[i]] = true
	}
	s := c.srv
	switch {
	case given["abort"] && len(given) > 1 || given["save"] && given["nosave"]:
		r.Err(engine.ErrSyntax)
	case given["abort"]:
		err := s.replica.AbortShutdown()
		if err == nil {
			s.save.SkipAtEnd(false)
			s.acks.refuseShutdown()
		}
		replyOutcome(r, err)
	case s.IsBusy() && !given["nosave"]:
		r.Err(s.busy.err())
	default:
		c.block(flow.Stop, &blockedCall{}, 0)
		s.save.SkipAtEnd(given["nosave"])
		save := given["save"] || s.save.HasPoints() && !given["nosave"] && s.save.CheckRoom() == nil
		s.saveAndShutdown(save, given["now"], given["force"] || s.cfg.Bool("appendonly"))
	}
}

func (s *Server) saveAndShutdown(save, now, force bool) {
	// Do not save while loading or copying, because incomplete data must not replace the last RDB file.
	if !save || s.gate.Has(flow.Loading) || s.engine().Following().Copying {
		s.replica.Shutdown(now)
		return
	}
	s.save.Schedule(func(err error) {
		if err != nil && !force {
			s.acks.refuseShutdown()
			return
		}
		s.replica.Shutdown(now)
	})
}

var shutdownOptions = []string{"nosave", "save", "now", "force", "abort"}

// refuseShutdown replies to the clients whose SHUTDOWN was aborted.
func (a *acks) refuseShutdown() {
	for _, call := range slices.Clone(a.waiting) {
		if call.conn.queue.Has(flow.Stop) {
			call.finish(errShutdown)
		}
	}
}
