package cluster

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// identity says who the node is. The log's metadata hold it.
type identity struct {
	NodeID    string          `json:"node_id"` // 40 hex digits, for ever
	Number    uint64          `json:"number"`  // its raft id in all groups; 0: not a member yet
	ClusterID string          `json:"cluster_id"`
	Secret    string          `json:"secret"`            // hex; proves membership on the peers' port
	Groups    uint32          `json:"groups"`            // data groups of the creation
	Shard     uint32          `json:"shard,omitempty"`   // the data group that this node has instead; 0: none
	Founded   bool            `json:"founded,omitempty"` // the shard has begun: never again here
	Peers     map[uint64]Addr `json:"peers"`             // last known addresses

	Epochs map[uint32]epoch `json:"epochs,omitempty"` // of this node's copies, by group (epoch.go)
	Former []byte           `json:"former,omitempty"` // the last state of group 0, until that of a new epoch is here

	// Declined has the newer epochs that this node does not adopt, by group. Rivals are the client addresses of the
	// members that have declined the epoch of this node (epoch_conflict.go).
	Declined map[uint32]epoch `json:"declined,omitempty"`
	Rivals   []string         `json:"rivals,omitempty"`

	PrivateKey ed25519.PrivateKey `json:"private_key"`
	Keys       map[uint64][]byte  `json:"keys"`       // public ones, of the members as last known
	Admissions []admission        `json:"admissions"` // this node's own first (member_keys.go)

	Quarantined *DivergedError  `json:"quarantined,omitempty"` // the state here must not be served
	Elsewhere   *ElsewhereError `json:"elsewhere,omitempty"`   // so must that of a cluster that should not have begun
	Recovery    *recovery       `json:"recovery,omitempty"`    // has begun, and is to be completed
	Started     string          `json:"password,omitempty"`    // what sessions keep of the last start (SaveStart)
	Filling     bool            `json:"filling,omitempty"`     // a new member that has not served yet
	Restoring   bool            `json:"restoring,omitempty"`   // Restore has not ended here
	// to whom this node has left it to begin a cluster
	Agreed bootstrapVote `json:"agreed,omitzero"`

	// Boot is the Config.Boot at which the log may lack a sync; empty: all is on disk. Lost
	// is what each group may have lost (log_loss.go): entries up to this one.
	Boot string             `json:"boot,omitempty"`
	Lost map[uint32]wal.End `json:"lost,omitempty"`
	// By group: up to this term, committed entries may be missing (gap.go).
	Gaps map[uint32]uint64 `json:"gaps,omitempty"`
	// RecoveredTerm is the highest gap that a recovery has caused, and that is therefore no further loss.
	RecoveredTerm uint64 `json:"recovered_term,omitempty"`
	Unreported    []Loss `json:"unreported,omitempty"` // losses that group 0 does not have yet (losses.go)

	Archive ArchiveProgress `json:"archive,omitzero"` // only while the archive is behind (archive_progress.go)
	// BackupMs is when the last complete backup of the cluster began; 0: none is known (archive_progress.go).
	BackupMs int64 `json:"backup_ms,omitempty"`
}

// The identity is a version byte and JSON, in the log's own checked record.
const identityVersion = 1

func (st *store) loadIdentity() (err error) {
	*st.id, err = readIdentity(st.log)
	return err
}

func readIdentity(log *wal.Log) (id identity, err error) {
	b := log.Meta(wal.NodeMeta)
	if len(b) == 0 {
		return id, nil
	}
	if b[0] != identityVersion {
		return id, fmt.Errorf("cluster: identity version %d requires a newer version of Foxtail", b[0])
	}
	if err := json.Unmarshal(b[1:], &id); err != nil {
		return id, fmt.Errorf("cluster: identity: %w", err)
	}
	return id, nil
}

// SaveStart keeps in the node's identity with what it was started. Started, its field, has it after the next
// start.
func (n *Node) SaveStart(with string) {
	n.Started = with
	n.store.keepIdentity()
}

func (st *store) saveIdentity() error {
	b, err := json.Marshal(*st.id)
	if err != nil {
		return fmt.Errorf("cluster: identity: %w", err)
	}
	if err := st.log.SetMeta(wal.NodeMeta, append([]byte{identityVersion}, b...)); err != nil {
		return fmt.Errorf("cluster: identity: %w", err)
	}
	if err := st.writer.syncLog(); err != nil {
		return fmt.Errorf("cluster: identity: %w", err)
	}
	if err := st.saveMembers(); err != nil {
		return fmt.Errorf("cluster: members: %w", err)
	}
	return nil
}

// keepIdentity is saveIdentity for what is not needed at once: while the disk is full, the next one has it.
func (st *store) keepIdentity() { st.keepIdentityOr(func() {}) }

// keepIdentityOr saves the identity with the log's next Write, so that the loop does not wait for a stalled disk. It
// calls onFull if the disk is full.
func (st *store) keepIdentityOr(onFull func()) {
	var fileErr error
	done := func(err error) {
		if err = errors.Join(err, fileErr); errors.Is(err, wal.ErrNoSpace) {
			onFull()
		} else if err != nil {
			st.proc.fail(fmt.Errorf("cluster: identity: %w", err))
		}
	}
	if st.cfg.InMemory {
		done(st.saveIdentity())
		return
	}
	st.unsaved++
	start := func() *wal.Write {
		st.unsaved--
		b, err := json.Marshal(*st.id)
		if fileErr = err; err != nil {
			return nil
		}
		saveMembers := st.membersSaver()
		return st.log.StartMeta(wal.NodeMeta, append([]byte{identityVersion}, b...), func() { fileErr = saveMembers() })
	}
	st.writer.chores = append(st.writer.chores, chore{start, done})
}

// flushIdentity saves an identity that keepIdentity has not begun to write, when the node closes.
func (st *store) flushIdentity() error {
	if st.unsaved == 0 {
		return nil
	}
	if err := st.saveIdentity(); !errors.Is(err, wal.ErrNoSpace) {
		return err
	}
	return nil
}
