package resp

import (
	"encoding/json"
	"fmt"
	"net"
	"strconv"

	"github.com/laurocaetano/foxtail/engine"
)

// SourceRoleSetting names the replicated setting that holds the SourceRole as JSON. The role is replicated, because a
// new leader could not tell a source that was demoted from one that the operator has chosen as a replica.
const SourceRoleSetting = "primary:role"

// SourceRole records whether the source of REPLICAOF is itself a replica. After a failover, the applications write to
// another server than the one at which the operator stops them, so a cutover would miss their later writes.
type SourceRole struct {
	Source  string // the address of the source
	Began   uint64 // Following.Began when the record was created
	IsKnown bool   // the source has reported its role
	// First and Upstream are the addresses of the source's own primary, in its first and in its latest report. They are
	// empty for a source that is no replica.
	First, Upstream string
}

// SourceRoleOf returns the role of the current source. A record of an earlier REPLICAOF does not count, unless the
// cluster continues with the data from the same address.
func SourceRoleOf(e *engine.Engine) SourceRole {
	f := e.Following()
	addr := net.JoinHostPort(f.Host, strconv.Itoa(f.Port))
	settings, _ := e.Settings()

	var role SourceRole
	isRecorded := json.Unmarshal([]byte(settings[SourceRoleSetting]), &role) == nil && role.Source == addr
	if isRecorded && (role.Began == f.Began || f.ID != "" || f.Copying) {
		return role
	}
	return SourceRole{Source: addr, Began: f.Began}
}

// After returns the role after the source has reported upstream as its own primary.
func (r SourceRole) After(upstream string) SourceRole {
	if !r.IsKnown {
		r.IsKnown = true
		r.First = upstream
	}
	r.Upstream = upstream
	return r
}

// Failover returns an error if the source has become a replica of another server since the migration began.
func (r SourceRole) Failover() error {
	if r.Upstream == "" || r.Upstream == r.First {
		return nil
	}
	return fmt.Errorf("%s has become a replica of %s, where applications may still write", r.Source, r.Upstream)
}
