package core

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
)

// replyAtLevel applies a command to a new engine at the given feature level, and returns the reply.
func replyAtLevel(t *testing.T, level int, command [][]byte) string {
	t.Helper()
	var b BatchWriter
	b.Command(0, command)
	b.SetLevel(level)
	reply := wireReply{proto: 2}
	if err := New(Options{}).Apply(Entry{Index: 1, Data: b.Bytes()}, oneReply{&reply}); err != nil {
		t.Fatal(err)
	}
	return string(reply.out)
}

func TestOldLevelsKeepTheirErrorTexts(t *testing.T) {
	for _, r := range rewordings {
		start := ""
		if r.prefix != "" {
			start = r.prefix + "middle "
		}
		for level, want := range map[int]string{r.level - 1: r.before, r.level: r.now} {
			reply := wireReply{proto: 2}
			c := Call{Reply: &reply, e: New(Options{})}
			c.e.entry.level = level
			c.Err(Error(start + r.now))
			if string(reply.out) != "-"+start+want+"\r\n" {
				t.Errorf("level %d: got %q, want %q", level, reply.out, start+want)
			}
		}
		if quoting := Error("NOGROUP No such key " + r.now); errorAtLevel(quoting, 1) != quoting {
			t.Errorf("an error that only quotes the text was changed: %s", errorAtLevel(quoting, 1))
		}
	}
	for level, want := range map[int]string{4: "not answered yet", 5: "not supported"} {
		if got := replyAtLevel(t, level, args("FT.PROFILE i SEARCH")); !strings.Contains(got, want) {
			t.Errorf("FT.PROFILE at level %d: got %q, want %q", level, got, want)
		}
	}
	for line, want := range map[string]string{
		"FT.INFO i": "-i: no such index\r\n", "FT.ALTER i SCHEMA ADD t TAG": "-Unknown index name\r\n",
	} {
		const now = "-SEARCH_INDEX_NOT_FOUND Index not found: i: no such index (Unknown index name)\r\n"
		if old, got := replyAtLevel(t, 4, args(line)), replyAtLevel(t, 5, args(line)); old != want || got != now {
			t.Errorf("%s: got %q at level 4, and %q at level 5", line, old, got)
		}
	}
	own := [][]byte{[]byte("EVAL"), []byte("return {err=ARGV[1]}"), []byte("0"), []byte(errSwapPartitioned)}
	if got := replyAtLevel(t, 4, own); got != "-"+string(errSwapPartitioned)+"\r\n" {
		t.Errorf("a script's own error was changed: %q", got)
	}
}

func TestOldLevelsKeepTheirHelpTexts(t *testing.T) {
	// This hash of the help texts was recorded from version 0.4.
	const ofVersion04 = "a024bc8e5235c3f1442f931df2e20135ddfb7d04db1ffac1507018c205d81aac"
	replies := map[int]string{}
	for _, level := range []int{4, 5} {
		for name := range strings.FieldsSeq("BLESS FUNCTION HIMPORT JSON.DEBUG OBJECT SCRIPT XGROUP XINFO") {
			replies[level] += replyAtLevel(t, level, args(name+" HELP"))
		}
	}
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(replies[4]))); got != ofVersion04 {
		t.Errorf("the replies of level 4 have changed:\n%s", replies[4])
	}
	if strings.Contains(replies[5], "An error for any key") || !strings.Contains(replies[5], "+IDLETIME key") {
		t.Errorf("level 5 must have the current texts:\n%s", replies[5])
	}
}
