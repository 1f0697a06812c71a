package core

import (
	"compress/gzip"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Version 0.11.1 has written the files in testdata/unloadable, but cannot load them. Each test names the commands
// that have made its file.

func unloadableFile(t *testing.T, name string) []byte {
	t.Helper()
	file, err := os.Open("testdata/unloadable/" + name + ".gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(unzipped)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// openUnloadable returns a node with the state of a snapshot. The state must be written again as the same bytes unless
// loading has repaired it, because the consistency check compares old and new nodes.
func openUnloadable(t *testing.T, name string, isRepaired bool) *node {
	t.Helper()
	data := unloadableFile(t, name+".snapshot")
	n := newNode(t)
	n.e = mustRestore(t, data)
	if isSame := string(snapshotBytes(t, n.e)) == string(data); isSame == isRepaired {
		t.Errorf("the snapshot is written again as the same bytes: %v, want %v", isSame, !isRepaired)
	}
	return n
}

// ACL SETUSER app %R~* %W~app:* %W~* (~a %RW~* ~b) (~c %RW~*) (allkeys)
func TestOldSnapshotWithPatternsBesideAllKeysLoads(t *testing.T) {
	n := openUnloadable(t, "user", false)
	want := appLine("%RW~* %W~app:*") +
		" (~a %RW~* ~b resetchannels -@all) (~c %RW~* resetchannels -@all) (~* resetchannels -@all)"
	if got := n.e.User("app").Describe(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// JSON.SET doc $ with a number of 300,000 digits inside 127 arrays
func TestOldSnapshotWithLongNumberAtGreatestDepthLoads(t *testing.T) {
	n := openUnloadable(t, "json", false)
	want := strings.Repeat("[", 127) + "0." + strings.Repeat("1", 300_000) + strings.Repeat("]", 127)
	if _, got, _ := strings.Cut(n.doWords("JSON.GET", "doc"), "\r\n"); got != want {
		t.Errorf("the document is %s", contrast(got, want))
	}
}

// RESTORE x of a stream whose entry was delivered at the time 2^62, to a consumer that was active at 2^63-1
func TestOldSnapshotWithDistantStreamTimesLoads(t *testing.T) {
	n := openUnloadable(t, "stream", false)
	info := n.doWords("XINFO", "STREAM", "x", "FULL")
	for _, want := range []string{":4611686018427387904\r\n", "active-time\r\n:9223372036854775807\r\n"} {
		if !strings.Contains(info, want) {
			t.Errorf("XINFO lacks %q: %q", want, info)
		}
	}
}

// BLPOP jobs 0 and XREADGROUP GROUP g c BLOCK 0 CLAIM 5000 STREAMS x > wait in a partitioned database 0, with one
// pending entry in x. Detach follows, as in the restore of a backup.
func TestOldRestoredClusterWithBlockedCallsLoads(t *testing.T) {
	n := openUnloadable(t, "waiting", true)
	n.want("RPUSH jobs job", ":1")
	for range 3 { // The XREADGROUP is retried, and both calls then end.
		n.nowMs += 6000
		n.apply()
	}
	n.want("LLEN jobs", ":1")
	n.want("XPENDING x g", "*4 :1 $3 1-1 $3 1-1 *1 *2 $5 first $1 1")
	if blocked := n.e.blocked.len(); blocked != 0 {
		t.Errorf("%d calls are still blocked", blocked)
	}
}

// overflowScript with the key x, and SAVE
func TestOldRDBFileWithOverflowedCounterLoads(t *testing.T) {
	file, err := value.NewRDBFile(unloadableFile(t, "counter.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	n := newNode(t)
	err = file.Each(func(r *value.RDBRecord) error {
		n.wantOK([][]byte{[]byte("RESTORE"), r.Key, []byte("0"), r.Value})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	n.want("XLEN x", ":2")
	if groups := n.doWords("XINFO", "GROUPS", "x"); !strings.Contains(groups, "entries-read\r\n$-1\r\n") {
		t.Errorf("the counter is not unknown: %q", groups)
	}
}
