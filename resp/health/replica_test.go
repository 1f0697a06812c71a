package health

import (
	"fmt"
	"strings"
	"testing"
)

func TestRefusedReplicaIsAWarningThatNamesTheDirective(t *testing.T) {
	const refused = up + "replica_refused=repl-redis-version=8.8"
	r := judged(t, up, refused, up)
	if r.Level != Warning || len(r.Troubles) != 1 || r.Troubles[0].Kind != "replica-refused" {
		t.Fatalf("got level %v and %v", r.Level, r.Troubles)
	}
	for _, text := range []string{"fox2 refuses a Redis replica", "CONFIG SET repl-redis-version 8.8"} {
		if got := fmt.Sprint(r.Troubles[0]); !strings.Contains(got, text) {
			t.Errorf("got %s, want %q in it", got, text)
		}
	}

	full := up + "aof_last_write_status=err " + fails("ok", "disk-full")
	for other, want := range map[string]string{down: "node-down", full: "disk-full"} {
		if got := judged(t, up, refused, other).Troubles[0].Kind; got != Kind(want) {
			t.Errorf("the first finding is %s, want %s", got, want)
		}
	}
}
