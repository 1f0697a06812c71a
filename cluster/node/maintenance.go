package node

import (
	"time"

	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// addMaintenance adds the state of the certificates, the archive, moves and REPLICAOF to a status.
func (r replica) addMaintenance(s *resp.Status) {
	if r.certificates != nil {
		s.Certificates = r.certificates()
	}
	if r.archive != nil {
		s.Archive = r.archive.Destination()
	}
	if r.node == nil {
		return
	}
	if a := archiveStatus(r); r.archive != nil && a.leads() {
		s.Archives = true
		s.ArchiveError = r.archive.Trouble()
		s.ArchiveLag = r.node.ArchiveTracker().Lag(r.clock.unixMs)
	}
	if at := r.node.BackupMs; at != 0 {
		s.BackupAge = time.Duration(max(r.clock.unixMs-at, 1)) * time.Millisecond
	}
	if r.node.HasShards() {
		s.Shards = len(r.node.Shards())
	}
	s.Stuck = r.replicator.Stuck()
}

// archiveStatus connects the archive to the node's cluster.ArchiveTracker. REQUIRES: the node is open.
type archiveStatus struct{ *Core }

func (a archiveStatus) leads() bool {
	_, leads := a.node.Leads(a.node.DataGroup())
	return leads
}

func (a archiveStatus) turn(now time.Duration) turn.Wake {
	a.node.ArchiveTracker().Update(a.clock.unixMs, a.leads() && a.archive.Trouble() != "")
	return turn.At(now + time.Second)
}
