package cluster

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// The first member of an in-memory cluster restarts without --join. It must remember the other members, instead of
// bootstrapping a second cluster at its old address.
func TestMemoryNodeSavesItsMembers(t *testing.T) {
	c := newTestCluster(t, 77, 3, func(cfg *Config) { cfg.InMemory = true })
	c.until("settled", 10*time.Second, c.settled)
	c.kill(1)
	c.run(time.Second)
	c.restart(1)
	n := c.node(1).n
	want := []string{c.node(2).addr.Client(), c.node(3).addr.Client()}
	if !n.Joining() || !slices.Equal(n.SavedMembers(), want) {
		t.Fatalf("joining %v, remembers %v, want %v", n.Joining(), n.SavedMembers(), want)
	}
	if got := c.node(1).read(); got.done {
		t.Error("a node without a cluster answered a read")
	}
	c.kill(1)
	c.join(1, 2)
	c.until("settled again", 10*time.Second, c.settled)
}

// The event loop must not wait for a stalled disk, and must not be the first to see the failure of a background write.
func TestRemovedNodeDeletesItsMembersFileAfterARunningWrite(t *testing.T) {
	c := newTestCluster(t, 78, 3, nil)
	d := c.node(c.leader().i%3 + 1)
	isFileDeleted := func() bool {
		members, _, err := loadMembers(d.fs, "data", d.addr)
		return err == nil && len(members) == 0
	}
	d.n.cfg.Inline = func(work, done func()) bool {
		d.n.cfg.Background(work, done)
		return false
	}
	d.isBackgroundStalled = true
	d.n.SaveStart("a write that stalls")
	c.until("the write has stalled", time.Second, func() bool { return len(d.stalledWork) > 0 })

	d.n.onRemoved()
	c.until("the node has noticed its removal", time.Second, func() bool { return d.n.store.hasDeletedMembersFile })
	if isFileDeleted() {
		t.Error("the event loop has used the stalled disk")
	}

	d.endStall()
	c.until("the file is deleted", time.Second, isFileDeleted)
}

// Each in-memory node has its own members file, so a node with another address that shares the directory must not find
// the members of this cluster.
func TestMemoryNodesMayShareADirectory(t *testing.T) {
	c := newTestCluster(t, 80, 2, func(cfg *Config) { cfg.InMemory = true })
	c.until("settled", 10*time.Second, c.settled)
	other := Addr{Host: "10.0.0.99", Port: 1, BusPort: 2}
	if got, _, err := loadMembers(c.node(1).fs, "data", other); err != nil || got != nil {
		t.Errorf("a stranger recalls %v, %v", got, err)
	}
	if got, _, err := loadMembers(c.node(1).fs, "data", c.node(1).addr); err != nil || len(got) != 1 {
		t.Errorf("the node itself recalls %v, %v", got, err)
	}
}

// An in-memory node without peers has no cluster to rejoin, so it bootstraps a new one after a restart.
func TestSingleInMemoryNodeRestartsAsNewCluster(t *testing.T) {
	c := newTestCluster(t, 78, 1, func(cfg *Config) { cfg.InMemory = true })
	c.run(time.Second)
	c.kill(1)
	c.restart(1)
	if c.node(1).n.Joining() {
		t.Error("there is nobody to join")
	}
}

func TestMembersRecordIsChecked(t *testing.T) {
	c := newTestCluster(t, 79, 2, func(cfg *Config) { cfg.InMemory = true })
	c.until("settled", 10*time.Second, c.settled)
	disk := c.node(1).fs
	name := filepath.Join("data", membersFile(c.node(1).addr))
	f, err := disk.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	whole := make([]byte, size)
	if _, err := f.ReadAt(whole, 0); err != nil {
		t.Fatal(err)
	}
	for i := range whole {
		bad := slices.Clone(whole)
		bad[i] ^= 1
		if _, err := parseMembers(bad); err == nil {
			t.Errorf("byte %d changed, and nothing noticed", i)
		}
		if _, err := parseMembers(whole[:i]); err == nil {
			t.Errorf("cut to %d bytes, and nothing noticed", i)
		}
	}
	if _, err := f.WriteAt([]byte{whole[size-1] ^ 1}, size-1); err != nil {
		t.Fatal(err)
	}
	if _, _, err := loadMembers(disk, "data", c.node(1).addr); err == nil || !strings.Contains(err.Error(), name) {
		t.Errorf("a damaged record must be named: %v", err)
	}
}

func TestMemoryNodeFindsItsMembersAtANewAddress(t *testing.T) {
	host := "10.0.0.1"
	c := newTestCluster(t, 81, 1, func(cfg *Config) {
		cfg.InMemory, cfg.OwnsBusPort = true, true
		cfg.Announce.Host = host
	})
	c.kill(1)
	name := filepath.Join("data", "members-10.0.0.1_2")
	if err := writeNote(c.node(1).fs, name, membersMagic, []Addr{{Host: "n2", Port: 1, BusPort: 2}}); err != nil {
		t.Fatal(err)
	}

	for _, host = range []string{"10.0.0.2", "10.0.0.2", "10.0.0.1"} {
		c.restart(1)
		if n := c.node(1).n; !n.Joining() || !slices.Equal(n.SavedMembers(), []string{"n2:1"}) {
			t.Fatalf("at %s: joining %v, remembers %v, want n2:1", host, n.Joining(), n.SavedMembers())
		}
		c.kill(1)
	}
}

// A node whose IP address has changed renames its members file. The file names must stay those of version 0.9.0, which
// has to find its file after a rollback.
func TestNodeRenamesOnlyItsOwnMembersFile(t *testing.T) {
	const own, own6 = "members-10.0.0.2_7", "members-[fd00__2]_7"
	for name, test := range map[string]struct {
		host          string
		sharesPort    bool
		before, after []string
		source        string // the file whose content the node has afterwards
	}{
		"the same address": {host: "10.0.0.2", before: []string{own}, after: []string{own}, source: own},
		"a new address": {host: "10.0.0.2",
			before: []string{"members-10.0.0.1_7"}, after: []string{own}, source: "members-10.0.0.1_7"},
		"a new IPv6 address": {host: "fd00::2",
			before: []string{"members-[fd00__1]_7"}, after: []string{own6}, source: "members-[fd00__1]_7"},
		"several former addresses": {host: "10.0.0.2",
			before: []string{"members-10.0.0.1_7", "members-10.0.0.3_7"},
			after:  []string{own}, source: "members-10.0.0.1_7"},
		"a former address and the same": {host: "10.0.0.2",
			before: []string{"members-10.0.0.1_7", own}, after: []string{own}, source: own},

		"another port":            {host: "10.0.0.2", before: []string{"members-10.0.0.1_77", "members-10.0.0.2_8"}},
		"another bind address":    {host: "10.0.0.2", sharesPort: true, before: []string{"members-10.0.0.1_7"}},
		"another family":          {host: "10.0.0.2", before: []string{own6}},
		"the file of a host name": {host: "10.0.0.2", before: []string{"members-fox_7"}},
		"a node with a host name": {host: "fox", before: []string{own}},
		"other files":             {host: "10.0.0.2", before: []string{"10.0.0.1_7", "members-10.0.0.1_7.tmp"}},
	} {
		t.Run(name, func(t *testing.T) {
			disk, addr := wal.NewMemFS(), Addr{Host: test.host, Port: 1, BusPort: 7}
			for _, file := range test.before {
				if err := writeNote(disk, filepath.Join("data", file), membersMagic, []Addr{{Host: file}}); err != nil {
					t.Fatal(err)
				}
			}

			cfg := Config{Dir: "data", FS: disk, OwnsBusPort: !test.sharesPort}
			st := store{cfg: &cfg, membersFile: membersFile(addr), membersClaim: newMembersClaim(&cfg)}
			if err := st.claimMembersFile(); err != nil {
				t.Fatal(err)
			}

			wantFiles, wantMembers := test.before, []Addr(nil)
			if test.source != "" {
				wantFiles, wantMembers = test.after, []Addr{{Host: test.source}}
			}
			if got, err := disk.List("data"); err != nil || !slices.Equal(got, wantFiles) {
				t.Errorf("the directory has %v (%v), want %v", got, err, wantFiles)
			}
			if got, _, err := loadMembers(disk, "data", addr); err != nil || !slices.Equal(got, wantMembers) {
				t.Errorf("the node remembers %v (%v), want %v", got, err, wantMembers)
			}
		})
	}
}

func parseMembers(b []byte) (members []savedMember, err error) {
	return members, parseNote(b, membersMagic, &members)
}

// Two containers have the same port and the same directory, which is on the real file system because of its locks.
func TestNodeLeavesTheMembersFileOfItsNeighbour(t *testing.T) {
	const first, second = "10.0.0.1", "10.0.0.2"
	for name, test := range map[string]struct {
		host, name       string
		join             []string
		isNeighbourUp    bool
		finds, isRefused bool
	}{
		"the node itself":           {host: second, name: "a", join: []string{"y:1", "x:1"}, finds: true},
		"a running twin":            {host: second, name: "a", join: []string{"x:1", "y:1"}, isNeighbourUp: true},
		"another name":              {host: second, name: "b", join: []string{"x:1", "y:1"}},
		"another join list":         {host: second, name: "a", join: []string{"x:1"}},
		"no join list":              {host: second, name: "a"},
		"edits at the same address": {host: first, finds: true},
		"a running node's address":  {host: first, isNeighbourUp: true, isRefused: true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			newStore := func(host, name string, join []string) *store {
				cfg := &Config{Dir: dir, FS: wal.OS, InMemory: true, OwnsBusPort: true, Name: name, Join: join,
					Announce: Addr{Host: host, BusPort: 7}}
				st := &store{cfg: cfg, membersFile: membersFile(cfg.Announce), membersClaim: newMembersClaim(cfg)}
				t.Cleanup(st.membersClaim.release)
				return st
			}
			neighbour := newStore(first, "a", []string{"x:1", "y:1"})
			for range 2 { // The second write replaces the locked file.
				err := neighbour.membersClaim.write(filepath.Join(dir, neighbour.membersFile), []Addr{{Host: "x"}}, "id")
				if err != nil {
					t.Fatal(err)
				}
			}
			if !test.isNeighbourUp {
				neighbour.membersClaim.release()
			}

			st := newStore(test.host, test.name, test.join)
			if err := st.claimMembersFile(); (err != nil) != test.isRefused {
				t.Fatalf("got the error %v, want a refusal: %v", err, test.isRefused)
			}
			if !test.isRefused && st.knowsMembers() != test.finds {
				t.Errorf("the node finds members: %v, want %v", st.knowsMembers(), test.finds)
			}
			if !test.finds && !neighbour.knowsMembers() {
				t.Error("the neighbour has lost its file")
			}
		})
	}
}

// The node returns at the IP address of a stopped neighbour, whose file is in the same directory.
func TestNodePrefersItsFormerMembersFileToThatOfANeighbour(t *testing.T) {
	cfg := &Config{Dir: t.TempDir(), FS: wal.OS, InMemory: true, OwnsBusPort: true, Name: "a",
		Announce: Addr{Host: "10.0.0.2", BusPort: 7}}
	for file, owner := range map[string]string{"members-10.0.0.1_7": "a", "members-10.0.0.2_7": "b"} {
		saved := toSavedMembers([]Addr{{Host: "x"}}, "cluster of "+owner, &membersOwner{Name: owner})
		if err := writeNote(cfg.FS, filepath.Join(cfg.Dir, file), membersMagic, saved); err != nil {
			t.Fatal(err)
		}
	}

	st := &store{cfg: cfg, membersFile: membersFile(cfg.Announce), membersClaim: newMembersClaim(cfg)}
	t.Cleanup(st.membersClaim.release)
	if err := st.claimMembersFile(); err != nil {
		t.Fatal(err)
	}
	if err := st.loadSavedMembers(); err != nil || st.formerClusterID != "cluster of a" || st.otherOwner != nil {
		t.Errorf("the node remembers the %s, with the other owner %v (%v)", st.formerClusterID, st.otherOwner, err)
	}
}
