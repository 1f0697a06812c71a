package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/cli/access"
)

// A cluster uses entry numbers again after all its disks were rolled back. If the backup has only the older entry with
// the number that the user gives, a restore would deliver the discarded data. Only a running log can reveal that,
// because a gap in a backup before a later term also follows from nightly backups and one restart.

// addWitnesses records the nodes at the given addresses, which may be empty, for requireSameEntry.
func (p *plan) addWitnesses(reach *access.Flags, addresses ...string) error {
	for _, address := range slices.Compact(addresses) {
		if address == "" {
			continue
		}
		node, err := reach.Node(address)
		if err != nil {
			return err
		}
		p.witnesses = append(p.witnesses, node)
	}
	return nil
}

// requireSameEntry returns an error if a running node of the backed-up shard h has another entry with the number of
// entry. Any other failure proves nothing: the node may belong to another cluster, or the user may lack the permission.
func (p *plan) requireSameEntry(ctx context.Context, h *history, entry wal.End) error {
	for _, node := range p.witnesses {
		r := &remote{Node: node, shard: int64(h.shard())}
		_, err := r.Log(ctx, h.cluster, entry)
		r.close()
		if isCompacted(err) && strings.HasSuffix(err.Error(), cluster.ErrOtherEntry.Error()) {
			return fmt.Errorf("entry %d of the backup is not entry %[1]d of the cluster at %s, as after a restore of "+
				"disks. Nothing was changed. Give --at a time, or give --from without the backup", entry.Index, node.Addr)
		}
	}
	return nil
}
