package resp

import (
	"path/filepath"
	"slices"

	"github.com/laurocaetano/foxtail/resp/acl"
)

// userImport brings the users of aclfile into a cluster in which no user was ever
// changed. The node counts as loading until the cluster has users, from this file or
// from that of a faster node.
type userImport struct {
	lines    []string
	pending  bool // the state is loaded, the users are not
	proposed bool
}

// aclPath is where aclfile lies; "" if there is none.
func (s *Server) aclPath() string {
	path := s.cfg.Str("aclfile")
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(s.cfg.Str("dir"), path)
}

func (s *Server) readACLFile() (lines []string, err error) {
	return acl.ReadFile(s.aclPath(), s.knownRule)
}

// SetLoading says whether the state is being restored: until then data commands get
// -LOADING. Afterwards the users are known, and clients that connected earlier are checked.
func (s *Server) SetLoading(on bool) {
	if !on && !s.layout.isHome() && s.engine().CommonVersion(false) == 0 {
		s.common.lacking = true
		return
	}
	if !on && s.layout.isHome() && s.aclPath() != "" {
		if s.engine().UsersChanged() == 0 {
			s.imports.pending = true
			return
		}
		s.compareACLFile()
	}
	s.imports.pending = false
	if s.loading && !on {
		s.closeUnauthenticated()
	}
	s.loading = on
}

// upToDate is a linearizable read after the start. Until it is done, the restored state
// may lack changes of users that the cluster made while this node was down.
type upToDate struct {
	ticket uint64 // of the read under way; 0: none
	done   bool
}

func (s *Server) catchUp() {
	u := &s.upToDate
	if s.loading || u.done || u.ticket != 0 || s.now.Mono < s.retryAt {
		return
	}
	switch u.ticket, u.done = s.replica.Read(); {
	case u.done:
		s.closeUnauthenticated()
	case u.ticket == 0: // there is no group to read from yet
		s.retryAt = s.now.Mono + retryPause
	}
}

// caughtUp ends the read, if a ticket is for it.
func (s *Server) caughtUp(ticket uint64, failed bool) {
	u := &s.upToDate
	if u.done || u.ticket == 0 || u.ticket > ticket {
		return
	}
	if u.ticket, u.done = 0, !failed; failed {
		s.retryAt = s.now.Mono + retryPause
		return
	}
	s.closeUnauthenticated()
}

// closeUnauthenticated disconnects the clients that got in without a password, if the
// cluster's users need one.
func (s *Server) closeUnauthenticated() {
	s.followUsers()
	if !s.users.NeedPassword() {
		return
	}
	for _, c := range slices.Clone(s.clients.order) {
		if !c.closed && c.authed && !c.loggedIn {
			c.kill()
		}
	}
}

// compareACLFile logs a warning if the cluster has other users than aclfile.
func (s *Server) compareACLFile() {
	var now []string
	for _, u := range s.engine().Users() {
		now = append(now, u.Describe())
	}
	file := slices.Sorted(slices.Values(s.imports.lines))
	slices.Sort(now)
	if !slices.Equal(now, file) {
		s.log.Warn("the users are those of the cluster, and aclfile has others: ACL LOAD would put the file's in force, ACL SAVE write the cluster's to it", "aclfile", s.aclPath())
	}
}

// importUsers proposes the file's users, and ends the loading when the cluster
// has users.
func (s *Server) importUsers() {
	i := &s.imports
	switch {
	case !i.pending:
	case s.engine().UsersChanged() != 0:
		s.SetLoading(false)
	case !i.proposed && s.now.Mono >= s.retryAt:
		i.proposed = true
		s.batch.enc.ImportUsers(i.lines)
		s.propose(op{imports: true})
	}
}
