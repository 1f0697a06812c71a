package history

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestCheck(t *testing.T) {
	for _, c := range []struct {
		name string
		of   Type
		want Verdict
		all  []Call
	}{
		{"read of the last write", Register, Legal, []Call{
			{Kind: Write, Arg: "1", Reply: OK, Begin: 0, End: 1},
			{Kind: Read, Reply: "1", Begin: 2, End: 3},
		}},
		{"stale read", Register, Illegal, []Call{
			{Kind: Write, Arg: "1", Reply: OK, Begin: 0, End: 1},
			{Kind: Read, Reply: Null, Begin: 2, End: 3},
		}},
		{"stale read inside a long read of the same value", Register, Illegal, []Call{
			{Kind: Read, Reply: Null, Begin: 0, End: 9},
			{Kind: Write, Arg: "1", Reply: OK, Begin: 1, End: 2},
			{Kind: Read, Reply: Null, Begin: 3, End: 4},
		}},
		{"two stale reads at the same time", Register, Illegal, []Call{
			{Kind: Write, Arg: "1", Reply: OK, Begin: 0, End: 1},
			{Kind: Read, Reply: Null, Begin: 2, End: 3},
			{Kind: Read, Reply: Null, Begin: 2, End: 3},
		}},
		{"stale read around a current read", Register, Illegal, []Call{
			{Kind: Write, Arg: "1", Reply: OK, Begin: 0, End: 1},
			{Kind: Read, Reply: Null, Begin: 2, End: 9},
			{Kind: Read, Reply: "1", Begin: 3, End: 4},
		}},
		{"a script refused without a reason", Register, Illegal, []Call{
			{Kind: Replace, Arg: "1", Reply: "0", Begin: 0, End: 5},
		}},
		{"EXEC after a change back", Register, Illegal, []Call{
			{Client: 1, Kind: Watch, Reply: OK, Begin: 2, End: 3},
			{Kind: Write, Arg: "2", Reply: OK, Begin: 4, End: 5},
			{Kind: Recreate, Arg: "1", Reply: "*2 1 +OK", Begin: 6, End: 7},
			{Client: 1, Kind: Exec, Arg: "3", Reply: "*1 +OK", Begin: 8, End: 9},
		}},
		{"EXEC refused without a change", Register, Illegal, []Call{
			{Kind: Write, Arg: "1", Reply: OK, Begin: 0, End: 1},
			{Client: 1, Kind: Watch, Reply: OK, Begin: 2, End: 3},
			{Client: 1, Kind: Exec, Arg: "3", Reply: Null, Begin: 8, End: 9},
		}},
		{"write of unknown outcome, seen later", Register, Legal, []Call{
			{Kind: Write, Arg: "1", Unknown: true, Begin: 0, End: Never},
			{Kind: Read, Reply: Null, Begin: 2, End: 3},
			{Kind: Read, Reply: "1", Begin: 4, End: 5},
		}},
		{"seen and gone again", Register, Illegal, []Call{
			{Kind: Write, Arg: "1", Unknown: true, Begin: 0, End: Never},
			{Kind: Read, Reply: "1", Begin: 2, End: 3},
			{Kind: Read, Reply: Null, Begin: 4, End: 5},
		}},
		{"a pipeline out of order", Counter, Illegal, []Call{
			{Seq: 1, Kind: Add, Arg: "2", Reply: "3", Begin: 0, End: 5},
			{Seq: 2, Kind: Add, Arg: "1", Reply: "1", Begin: 0, End: 5},
		}},
		{"text in the order of its appends", Text, Legal, []Call{
			{Kind: Append, Arg: "ab", Reply: "2", Begin: 0, End: 1},
			{Kind: Append, Arg: "c", Reply: "3", Begin: 2, End: 3},
			{Kind: Read, Reply: "abc", Begin: 4, End: 5},
		}},
		{"torn pair", Pair, Illegal, []Call{
			{Kind: Write, Arg: "1", Reply: "*2 +OK +OK", Begin: 0, End: 9},
			{Kind: Read, Reply: "*2 1 (nil)", Begin: 4, End: 5},
		}},
		{"expired", Expiring, Legal, []Call{
			{Kind: Write, Arg: "1", Reply: OK, Begin: 0, End: 1},
			{Kind: Read, Reply: "1", Begin: 2, End: 3},
			{Kind: Read, Reply: Null, Begin: 4, End: 5},
		}},
		{"back from the dead", Expiring, Illegal, []Call{
			{Kind: Write, Arg: "1", Reply: OK, Begin: 0, End: 1},
			{Kind: Read, Reply: Null, Begin: 2, End: 3},
			{Kind: Read, Reply: "1", Begin: 4, End: 5},
		}},
		{"element pushed twice", Queue, Illegal, []Call{
			{Kind: Push, Arg: "a", Unknown: true, Begin: 0, End: Never},
			{Kind: Read, Reply: "*2 a a", Begin: 2, End: 3},
		}},
		{"element lost", Queue, Illegal, []Call{
			{Kind: Push, Arg: "a", Reply: "1", Begin: 0, End: 1},
			{Kind: Push, Arg: "b", Reply: "2", Begin: 2, End: 3},
			{Kind: Read, Reply: "*1 b", Begin: 4, End: 5},
		}},
		{"element taken by a call without a reply", Queue, Legal, []Call{
			{Kind: Push, Arg: "a", Reply: "1", Begin: 0, End: 1},
			{Kind: Push, Arg: "b", Reply: "2", Begin: 2, End: 3},
			{Client: 1, Kind: BlockingPop, Unknown: true, Begin: 0, End: Never},
			{Kind: Read, Reply: "*1 b", Begin: 4, End: 5},
		}},
		{"popped twice", Queue, Illegal, []Call{
			{Kind: Push, Arg: "a", Reply: "1", Begin: 0, End: 9},
			{Client: 1, Kind: BlockingPop, Reply: "*2 key a", Begin: 0, End: 9},
			{Client: 2, Kind: Pop, Reply: "a", Begin: 0, End: 9},
		}},
		{"popped out of order", Queue, Illegal, []Call{
			{Kind: Push, Arg: "a", Reply: "1", Begin: 0, End: 1},
			{Kind: Push, Arg: "b", Reply: "2", Begin: 2, End: 3},
			{Kind: Pop, Reply: "b", Begin: 4, End: 5},
		}},
		{"moved to the end", Queue, Legal, []Call{
			{Kind: Push, Arg: "a", Reply: "1", Begin: 0, End: 1},
			{Kind: Push, Arg: "b", Reply: "2", Begin: 2, End: 3},
			{Kind: BlockingMove, Reply: "a", Begin: 4, End: 5},
			{Kind: Read, Reply: "*2 b a", Begin: 6, End: 7},
		}},
	} {
		k := Key{Type: c.of, Name: "key"}
		var calls []*Call
		for i := range c.all {
			calls = append(calls, &c.all[i])
		}
		if got := k.Check(calls, time.Minute); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
		page := filepath.Join(t.TempDir(), "history.html")
		if err := k.Draw(page, calls, time.Minute); err != nil {
			t.Fatal(err)
		}
		if html, err := os.ReadFile(page); err != nil || !strings.Contains(string(html), "<html") {
			t.Errorf("%s: the page: %d bytes, %v", c.name, len(html), err)
		}
	}
}

// The first order that the search tries is wrong, and it must not try the 2^40 subsets of the reads to find that out.
func TestReadsThatWaitThroughAStallAreCheckedQuickly(t *testing.T) {
	calls := []*Call{
		{Kind: Write, Arg: "1", Reply: OK, Begin: 0, End: 100},
		{Kind: Write, Arg: "2", Reply: OK, Begin: 1, End: 100},
		{Kind: Read, Reply: "1", Begin: 101, End: 102},
	}
	for i := range time.Duration(40) {
		calls = append(calls, &Call{Kind: Read, Reply: "2", Begin: 2 + i, End: 99 - i})
	}
	if got := (Key{Type: Register}).Check(calls, time.Minute); got != Legal {
		t.Errorf("the verdict is %v, want %v", got, Legal)
	}
}

// The search must not try the 2^40 subsets of the increments before it finds that the read precedes them all.
func TestUnseenIncrementsAreCheckedQuickly(t *testing.T) {
	for reply, want := range map[string]Verdict{Null: Legal, "100": Legal, "99": Illegal} {
		calls := []*Call{{Kind: Read, Reply: reply, Begin: 50, End: 51}}
		for i := range 40 {
			calls = append(calls, &Call{Kind: Add, Arg: strconv.Itoa(100 + i), Unknown: true, End: Never})
		}
		if got := (Key{Type: Counter}).Check(calls, time.Minute); got != want {
			t.Errorf("the verdict for the reply %s is %v, want %v", reply, got, want)
		}
	}
}
