package core

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

const testLibrary = "#!lua name=%s\nredis.register_function('%s', function() return '%s' end)"

func loadLibraryCommand(name, result string) [][]byte {
	return [][]byte{[]byte("FUNCTION"), []byte("LOAD"), []byte("REPLACE"),
		fmt.Appendf(nil, testLibrary, name, name, result)}
}

// applySharedState applies a copy of the state that all shards share (users, settings and scripts), and returns the
// reply.
func (n *node) applySharedState(c Shared) string {
	n.t.Helper()
	n.reply.out = n.reply.out[:0]
	n.batch.TakeShared(c)
	n.apply()
	return strings.TrimSpace(string(n.reply.out))
}

// A second shard copies the users, settings, functions and loaded scripts of the first shard, and changes none of them
// itself.
func TestShardsShareUsersSettingsAndScripts(t *testing.T) {
	first, other := newNode(t), newNode(t)
	if c := first.e.Shared(); c.Version != 1 || other.applySharedState(c) != "+OK" || other.e.UsersChanged() != 0 ||
		other.e.SharedVersion(false) != 1 {
		t.Errorf("before any change: version %d", c.Version)
	}
	first.batch.SetUser("alice", nil, []string{"on", ">p", "~a*", "+get"})
	first.apply()
	first.batch.SetSettings(map[string]string{"stream-node-max-entries": "7"})
	first.apply()
	first.do(loadLibraryCommand("f", "one"))
	sha := strings.Fields(first.do(args("SCRIPT LOAD return'loaded'")))[1]
	first.do(args("SET x 1"))
	now := first.e.Shared()
	if now.Version != first.e.Applied() || now.Version != first.e.SharedVersion(true) {
		t.Errorf("version %d after entry %d", now.Version, first.e.Applied())
	}

	eval := args("EVAL return'cached' 0")
	other.do(eval)
	cached := other.e.scripts.snapshot().evals[0].sha
	if got := other.applySharedState(now); got != "+OK" {
		t.Fatalf("%q", got)
	}
	check := func(n *node) {
		t.Helper()
		if got, want := n.e.User("alice").Describe(), first.e.User("alice").Describe(); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if n.e.opt.Encoding.StreamNodeMaxEntries != 7 {
			t.Error("the engine does not use the setting")
		}
		n.want("FCALL f 0", "$3 one")
		n.want("EVALSHA "+sha+" 0", "$6 loaded")
		n.want("EVALSHA "+cached+" 0", "$6 cached")
	}
	check(other)
	for _, change := range [][][]byte{loadLibraryCommand("g", "two"), args("SCRIPT LOAD return'x'"),
		args("SCRIPT FLUSH"), args("FUNCTION FLUSH"), args("FUNCTION DELETE f")} {
		if got := other.do(change); got != "-"+string(ErrShared)+"\r\n" {
			t.Errorf("%s on another shard: %q", change[0], got)
		}
	}
	other.reply.out = other.reply.out[:0]
	other.batch.DelUsers([]string{"alice"})
	other.apply()
	if string(other.reply.out) != "-"+string(ErrShared)+"\r\n" {
		t.Errorf("a user is removed on another shard: %q", other.reply.out)
	}
	check(other)

	before := snapshotBytes(t, other.e)
	restored := newNode(t)
	if restored.e = mustRestore(t, before); !bytes.Equal(before, snapshotBytes(t, restored.e)) {
		t.Error("the snapshot of a restored engine is another one")
	}
	check(restored)
}

func TestLoadingALoadedScriptIsNoSharedChange(t *testing.T) {
	first, other := newNode(t), newNode(t)
	load := args("SCRIPT LOAD return'x'")

	first.do(args("EVAL return'x' 0"))
	cached := first.e.SharedVersion(true)
	reply := first.do(load)
	loaded := first.e.SharedVersion(true)
	if loaded <= cached {
		t.Errorf("loading a script that EVAL has cached leaves the version at %d", loaded)
	}

	if again := first.do(load); again != reply || first.e.SharedVersion(true) != loaded {
		t.Errorf("the second load replies %q at version %d, want %q at %d",
			again, first.e.SharedVersion(true), reply, loaded)
	}

	other.applySharedState(first.e.Shared())
	if got := other.do(load); got != "-"+string(ErrShared)+"\r\n" {
		t.Errorf("another shard replies %q", got)
	}

	first.do(args("SCRIPT FLUSH"))
	flushed := first.e.SharedVersion(true)
	first.do(load)
	if first.e.SharedVersion(true) <= flushed {
		t.Error("loading a flushed script does not raise the version")
	}
}

func TestStaleOrCorruptSharedStateIsIgnored(t *testing.T) {
	first, other := newNode(t), newNode(t)
	first.do(loadLibraryCommand("f", "one"))
	old := first.e.Shared()
	first.do(loadLibraryCommand("f", "two"))
	now := first.e.Shared()
	other.applySharedState(now)
	other.applySharedState(old)
	truncated := Shared{Version: now.Version + 1, Data: now.Data[:len(now.Data)-1]}
	if got := other.applySharedState(truncated); got[0] != '-' {
		t.Errorf("damaged: %q", got)
	}
	other.want("FCALL f 0", "$3 two")
	if got := other.e.SharedVersion(false); got != now.Version {
		t.Errorf("it has version %d, not %d", got, now.Version)
	}
	other.do(args("EVAL return'cached' 0"))
	first.do(args("SCRIPT FLUSH"))
	flushed := first.e.Shared()
	other.applySharedState(flushed)
	if left := len(other.e.scripts.bySHA); left != 0 {
		t.Errorf("%d scripts are left after SCRIPT FLUSH", left)
	}
	// A restored node of the first shard does not know the index of the last change, so it reports the same data under
	// a later version.
	first.do(args("SET x 1"))
	restored := mustRestore(t, snapshotBytes(t, first.e))
	if c := restored.Shared(); c.Version <= flushed.Version || c.Version > restored.Applied()+1 ||
		!bytes.Equal(c.Data, flushed.Data) {
		t.Errorf("restored: version %d after %d", c.Version, flushed.Version)
	}
}

// The first shard loses entries, so its next change has a lower index than the change that another shard has copied.
func TestChangeAfterLostEntriesReachesOtherShards(t *testing.T) {
	other := newNode(t)
	for _, change := range []struct {
		user        string
		term, index uint64
	}{{"lost", 1_800_000_000_000, 900_000}, {"new", 1_800_000_000_001, 50}} {
		first := newNode(t)
		var b BatchWriter
		b.SetUser(change.user, nil, []string{"on"})
		b.SetLevel(6)
		entry := Entry{Index: change.index, Term: change.term, UnixMs: 1, Seed: 1, Data: b.Bytes()}
		if err := first.e.Apply(entry, oneReply{Discard}); err != nil {
			t.Fatal(err)
		}
		other.applySharedState(first.e.Shared())
	}
	if other.e.User("new") == nil || other.e.User("lost") != nil {
		t.Error("the other shard has kept the users of the lost history")
	}
}

// A restored cluster starts with low terms. If its first snapshot had a version from the high terms of the old cluster,
// a shard that copied that version would ignore all later changes.
func TestRestoredClusterForgetsTheOldTerms(t *testing.T) {
	n := newNode(t)
	var b BatchWriter
	b.SetLevel(6)
	entry := Entry{Index: 900, Term: 1_800_000_000_000, UnixMs: 1, Seed: 1, Data: b.Bytes()}
	if err := n.e.Apply(entry, oneReply{Discard}); err != nil {
		t.Fatal(err)
	}
	n.e.Detach()
	if n.e.shared.versionOfEntry() != 900 {
		t.Errorf("the restored state is at position %d, want 900", n.e.shared.versionOfEntry())
	}
}
