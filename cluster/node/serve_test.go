package node

import "testing"

func TestReplyThreadNeedsFourCoresUnlessForced(t *testing.T) {
	for _, c := range []struct {
		mode        string
		cores, want int
	}{{"auto", 3, 0}, {"auto", 4, 16}, {"yes", 1, 2}, {"no", 64, 0}} {
		if got := replyThreadFrom(c.mode, c.cores); got != c.want {
			t.Errorf("reply-thread %s on %d cores starts at %d replies, want %d", c.mode, c.cores, got, c.want)
		}
	}
}
