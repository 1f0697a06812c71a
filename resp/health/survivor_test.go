package health

import (
	"regexp"
	"testing"
)

func TestRecoveryBeginsAtTheNewestMetadata(t *testing.T) {
	for _, c := range []struct{ fox4, fox5, want string }{
		{"old~2~1", "old~3~1", "every shard runs, stop fox1,"},
		{"new~0~1", "", "every shard runs, stop fox1,"},
		{"new~2~9", "newest~3~1", "newest metadata: stop fox5,"},
		{"new~3~1", "new~2~2", "newest metadata: stop fox5,"},
		{"new~2~1", "new~2~1", "newest metadata: stop fox4,"},
	} {
		got := said(t, Reader{}, leaderless+"shard=1 recovery_rank=old~1~1", down+"shard=1", down+"shard=1",
			up+"shard=2 recovery_rank="+c.fox4, up+"shard=2 recovery_rank="+c.fox5, down+"shard=2")
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%q is not in: %s", c.want, got)
		}
	}
}
