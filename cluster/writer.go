package cluster

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// writer writes what the groups have for the log, and syncs it: in the turn, in the background if the disk is slow
// (slowdisk.go), or a little later (everysec.go).
type writer struct {
	updates     []wal.Update // of one append; used again
	loggedBytes uint64       // written to the log by the last tick
	latency     latency

	noSpace bool
	spaceAt time.Duration // when to try again

	writing   bool     // a slow sync is under way in Background, and nothing is written meanwhile
	unwritten []func() // to be run when it has ended
	syncing   bool     // a sync of everysec is under way in Background

	cfg    *Config
	proc   *process
	groups *replicas
	store  *store
	peers  *peers
}

// persist writes the updates of all groups with one append and one sync. After a
// full disk a group may have several; they are written one after the other.
func (w *writer) persist() (wrote bool, err error) {
	if w.writing || w.noSpace && w.proc.now.Mono < w.spaceAt {
		return false, nil
	}
	if w.isAhead() {
		w.syncInBackground(w.cfg.Clock())
		return false, nil
	}
	sync, full := false, false
	for !full {
		sync = w.gatherUpdates() || sync
		if len(w.updates) == 0 {
			break
		}
		err = w.store.log.Append(w.updates)
		clear(w.updates)
		switch full = errors.Is(err, wal.ErrNoSpace); {
		case err == nil:
			w.updatesAppended()
			wrote = true
		case !full:
			return false, err
		}
	}
	if full || w.noSpace {
		w.setNoSpace(full)
	}
	if sync {
		if done, err := w.sync(); err != nil || !done {
			return false, err
		}
	}
	return wrote, w.storedAll()
}

// gatherUpdates makes w.updates of the first message that each group has to write. It reports whether they need a
// sync, or a commit index that is written already does (I10).
func (w *writer) gatherUpdates() (sync bool) {
	w.updates = w.updates[:0]
	for _, g := range w.groups.all {
		sync = sync || g.commitWanted > g.commitDurable && g.commitWritten >= g.commitWanted
		if g.gathered = nil; len(g.appends) > 0 {
			g.gathered = g.appends[0]
			u, must := g.update(g.appends[0])
			sync = sync || must
			w.updates = append(w.updates, u)
		}
	}
	return sync
}

// updatesAppended notes that the updates of gatherUpdates are in the log.
func (w *writer) updatesAppended() {
	w.noteAhead()
	for _, g := range w.groups.all {
		if len(g.appends) > 0 && g.gathered == g.appends[0] {
			m := g.appends[0]
			g.commitWritten = max(g.commitWritten, m.GetCommit())
			g.appended, g.appends = append(g.appended, m), slices.Delete(g.appends, 0, 1)
		}
	}
}

// syncLog makes everything written to the log durable.
func (w *writer) syncLog() error {
	if err := w.store.log.Sync(); err != nil {
		return err
	}
	w.synced()
	return nil
}

// synced notes that everything written to the log is durable.
func (w *writer) synced() {
	w.latency.ahead = ahead{}
	for _, g := range w.groups.all {
		g.commitDurable = g.commitWritten
		g.durable = g.lastWritten()
	}
}

// storedAll handles the responses to all updates in the log.
func (w *writer) storedAll() error {
	for _, g := range w.groups.all {
		for i, m := range g.appended {
			g.appended[i] = nil
			if g.isDirect { // it has entries only
				g.writtenDirect(m)
			} else if err := g.stored(m); err != nil {
				return err
			}
		}
		g.appended = g.appended[:0]
	}
	return nil
}

// lastWritten returns the index of the last entry in the log, synced or not.
func (g *group) lastWritten() uint64 {
	last, _ := g.st.LastIndex() // it never fails
	return last
}

// update turns a MsgStorageAppend into what the store writes. Only entries, a
// vote, a new term or a snapshot must be durable before the responses leave;
// a commit index need not, and a message that only carries responses (to an empty
// append) has nothing to write. With appendfsync everysec or no, the system decides
// when entries become durable, but never when votes, terms, snapshots, changes of members and what Config.MustSync
// names do.
func (g *group) update(m *pb.Message) (u wal.Update, mustSync bool) {
	u.Group, u.Entries = g.id, m.GetEntries()
	if len(u.Entries) > 0 { // they may replace entries that are durable
		before := u.Entries[0].GetIndex() - 1
		g.durable, g.syncingUpTo = min(g.durable, before), min(g.syncingUpTo, before)
		mustSync = before < g.late || g.syncsAll() || slices.ContainsFunc(u.Entries, g.mustSync)
	}
	if m.Term == nil && m.Snapshot == nil {
		return u, mustSync
	}
	if m.Term != nil {
		u.HardState = &g.hardState
		u.HardState.Term, u.HardState.Vote, u.HardState.Commit = m.Term, m.Vote, m.Commit
		mustSync = mustSync || m.GetTerm() != g.savedTerm || m.GetVote() != g.savedVote
	}
	if !raft.IsEmptySnap(m.GetSnapshot()) {
		u.Snapshot = m.GetSnapshot().GetMetadata()
		mustSync = true
	}
	return u, mustSync
}

func (g *group) mustSync(e *pb.Entry) bool {
	if isConfChange(e) || g.n.cfg.MustSync == nil {
		return isConfChange(e)
	}
	h, data, err := decodeEntry(e.GetData())
	// A fragment of a large batch may begin anywhere in that.
	return err == nil && h.fragment.total == 0 && g.n.cfg.MustSync(data)
}

// stored handles the responses to an update that is durable.
func (g *group) stored(m *pb.Message) error {
	if m.Term != nil {
		g.savedTerm, g.savedVote = m.GetTerm(), m.GetVote()
	}
	if !raft.IsEmptySnap(m.GetSnapshot()) {
		if err := g.installed(m.GetSnapshot()); err != nil {
			return err
		}
	}
	g.written(m)
	return nil
}

func isConfChange(e *pb.Entry) bool { return e.GetType() != pb.EntryNormal }

// markLog marks the log as complete if nothing was written since the last tick. Later
// damage to its end is then reported, and not taken for an unfinished append.
func (w *writer) markLog() {
	written := w.store.log.Stats().BytesWritten
	if written == w.loggedBytes && !w.writing && !w.syncing && !w.noSpace {
		if err := w.store.log.Mark(); err != nil {
			w.proc.fail(err)
		}
	}
	w.loggedBytes = written
}

// setNoSpace notes that the disk is full, or has room again. While it is full, this
// node refuses writes and serves reads, updates wait in their groups, and leadership
// goes to a voter whose disk has room.
func (w *writer) setNoSpace(full bool) {
	if full {
		w.spaceAt = w.proc.now.Mono + spaceRetryTime
	}
	if full == w.noSpace {
		return
	}
	w.noSpace = full
	if !full {
		w.cfg.Log.Info("the disk accepts writes again")
		return
	}
	w.cfg.Log.Error("writes are refused until the disk accepts them; free disk space or repair the data directory",
		"because", w.refusal())
	for _, g := range w.groups.all {
		g.refuseAll()
		if g.isLeader() && !g.isSoleVoter() {
			g.transferLeadership()
		}
	}
}

// lostFiles says what has happened to the files of the log, once this node takes no writes for that reason.
func (w *writer) lostFiles() string {
	if !w.noSpace {
		return ""
	}
	return w.filesTrouble()
}

// filesTrouble says what has happened to the files of the log; "": nothing.
func (w *writer) filesTrouble() string {
	if disk, ok := w.cfg.FS.(wal.Named); ok && !w.cfg.InMemory {
		return disk.Trouble()
	}
	return ""
}

// checkFiles has this node take no writes while its files can't be found by their names: what it wrote would be gone at
// the next start. As with a full disk, others lead, reads go on, and so does all the rest when the files are back.
func (w *writer) checkFiles() {
	what := w.filesTrouble()
	if what == "" {
		return
	}
	if !w.noSpace {
		w.cfg.Log.Error("writes of this node would be lost at its next start: "+
			"do not stop this node until foxtail status shows that other nodes have the data", "because", what)
	}
	w.setNoSpace(true)
}

// refusal says why this node takes no writes.
func (w *writer) refusal() string {
	return cmp.Or(w.lostFiles(), "the disk is full")
}
