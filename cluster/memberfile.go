package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// A node without a log (it was in memory, or damaged) has no identity and starts as a
// new member. It must not start a new cluster, since clients expect the data of the old
// one at its address. So each node keeps the addresses of the other members in a small
// file. A node without a log reads them and asks these members to admit it, as with
// --join.
const membersMagic = "foxtail members "

// membersFile returns the file's name, which contains the node's configured address: nodes in
// memory may share a directory, and must not join each other's clusters.
func membersFile(own Addr) string {
	return "members-" + strings.ReplaceAll(own.Bus(), ":", "_")
}

// SavedMembers returns the client addresses of the members that a node without a log
// knew before, by number.
func (n *Node) SavedMembers() []string { return n.store.savedMembers }

// saveMembers writes the file, or removes it if the node is alone or was removed.
func (st *store) saveMembers() error {
	st.log.Wait() // its Write may be at the same file
	return st.membersSaver()()
}

// membersSaver returns the work of saveMembers for the present members. It may run on any goroutine.
func (st *store) membersSaver() func() error {
	if st.id.Number == 0 || st.cfg.Dir == "" {
		return func() error { return nil }
	}
	var others []Addr
	for _, number := range slices.Sorted(maps.Keys(st.id.Peers)) {
		if number != st.id.Number {
			others = append(others, st.id.Peers[number])
		}
	}
	name := filepath.Join(st.cfg.Dir, st.membersFile)
	if len(others) > 0 && !st.groups.removedAnywhere() {
		return func() error { return writeNote(st.cfg.FS, name, membersMagic, others) }
	}
	return func() error {
		if err := st.cfg.FS.Remove(name); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
}

// loadMembers reads the file. Without one it returns no members and no error.
func loadMembers(disk wal.FS, dir string, own Addr) (members []Addr, err error) {
	name := filepath.Join(dir, membersFile(own))
	err = readNote(disk, name, membersMagic, &members)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("%s: %w; delete this file only if this node should bootstrap a new cluster", name, err)
	}
	return members, nil
}

func parseMembers(b []byte) (members []Addr, err error) {
	return members, parseNote(b, membersMagic, &members)
}

// forgetIfRemoved removes the file once this node knows that it was removed from its cluster.
func (st *store) forgetIfRemoved() {
	if st.groups.removedAnywhere() && !st.forgot {
		st.forgot = true
		if err := st.saveMembers(); err != nil {
			st.cfg.Log.Error("cannot delete the member list of the cluster that this node was removed from", "err", err)
		}
	}
}

// forgetMembers removes the files that list other members. Their names contain the address
// that the node is started with, which foxtail recover does not know.
func (st *store) forgetMembers() error {
	names, err := st.cfg.FS.List(st.cfg.Dir)
	for _, name := range names {
		if strings.HasPrefix(name, "members-") {
			err = errors.Join(err, st.cfg.FS.Remove(filepath.Join(st.cfg.Dir, name)))
		}
	}
	return err
}
