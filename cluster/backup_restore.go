package cluster

import "errors"

// A cluster can be bootstrapped from a backup that an operator gives to a running node. The node takes the same steps
// as for an empty cluster, so a restore never happens beside a member with data.

var errAwaitsRestore = errors.New("no existing cluster found, and await-restore is set: " +
	"run foxtail control restore SOURCE on this node")

// awaitsRestore reports whether this node must not bootstrap a cluster now, because it has no backup yet.
func (f *bootstrapper) awaitsRestore() bool { return f.cfg.HasBackup != nil && !f.cfg.HasBackup() }

// markRestored notes that the data of a new cluster is from a backup, and may lack later entries of its source.
func (id *identity) markRestored(groups uint32) {
	id.Started = "restored" // this value tells the first start to apply its requirepass setting
	for group := uint32(1); group <= groups; group++ {
		id.noteGap(group, bootstrapTerm)
	}
}
