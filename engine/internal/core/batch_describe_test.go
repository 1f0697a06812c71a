package core

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

func TestChangesDescribesBatchWrites(t *testing.T) {
	var b BatchWriter
	b.Decide(LongScript{Entry: 5, N: 1}, Keep)
	b.Command(3, [][]byte{[]byte("SET"), []byte("a"), []byte("1")})
	b.Absent(7)
	b.AsUser("ann")
	b.OverMaxMemory()
	b.Exec(0, []Watch{{DB: 1, Key: []byte("w"), Index: 4}},
		[]Queued{{DB: 0, Args: [][]byte{[]byte("DEL"), []byte("b")}}, {DB: 2, Args: [][]byte{[]byte("FLUSHDB")}}})
	b.Unblock(4, UnblockError)
	b.Feed(FeedPing)
	b.SetUser("bob", []string{"on"}, []string{"+get"})
	b.LoadUsers([]string{"user x on"})
	b.SetSettings(map[string]string{"maxmemory": "5"})
	list, err := Changes(b.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for _, c := range list {
		fmt.Fprintf(&got, "%d %s %s %v\n", c.DB, c.User, bytes.Join(c.Args, []byte(" ")), c.Queued)
	}
	if want := "3  SET a 1 false\n0 ann DEL b true\n2 ann FLUSHDB true\n0  ACL SETUSER bob +get false\n0  ACL LOAD " +
		"false\n0  CONFIG SET maxmemory 5 false\n"; got.String() != want {
		t.Errorf("got\n%swant\n%s", got.String(), want)
	}
	for n := 1; n < b.Size(); n++ { // A truncated batch must give an error or fewer changes.
		if part, err := Changes(b.Bytes()[:n]); err == nil && len(part) >= len(list) {
			t.Errorf("%d of %d bytes: %d changes", n, b.Size(), len(part))
		}
	}
	if _, err := Changes([]byte{Level, 99}); err == nil {
		t.Error("an unknown operation was read")
	}
}
