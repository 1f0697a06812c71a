package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/clientfilter"
)

// clientFilter chooses the connections of CLIENT LIST and CLIENT KILL.
type clientFilter struct{ clientfilter.Filter }

// matches reports whether the filter selects the client c. me is the client that sent the command, or nil if the
// command came from another node.
func (f *clientFilter) matches(c, me *Conn) bool {
	now := c.srv.now.Mono
	return f.Matches(&clientfilter.Client{ID: c.id, DB: c.db, Age: now - c.created, Idle: now - c.active,
		User: c.userName, Name: c.name, LibName: c.libName, LibVersion: c.libVer, Capabilities: c.capabilities,
		IsCaller: c == me, IsSubscriber: c.subs.Active(), IsReplica: c.isReplica(),
		RemoteAddr: c.sock.RemoteAddr, LocalAddr: c.sock.LocalAddr, Flags: c.flags})
}

func (f *clientFilter) parse(s *Server, args [][]byte, badID engine.Error) engine.Error {
	return f.Parse(args, badID, s.lim.databases, func(name string) bool { return s.access.users.Named(name) != nil })
}
