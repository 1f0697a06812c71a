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

func TestOnlyAReplicaThatHearsItsSourceIsAdvisedToCutOver(t *testing.T) {
	const source = up + "master_host=redis1 master_port=6379 master_link_status="
	readOnly, copying := fails("ok", "read-only"), "loading=1 "+fails("copying", "copying")
	for state, want := range map[string]string{
		"down " + readOnly: "well A migration is in progress: replica-syncing []",
		"down " + copying:  "well A migration is in progress, so reads and writes are refused: replica-syncing []",
		"up master_last_io_seconds_ago=10 " + readOnly: "well Reads are available: replica [end-replication]",
		"up master_last_io_seconds_ago=15 " + readOnly: "warning Reads are available, but the source redis1:6379 is " +
			"silent: source-silent []",
	} {
		r := judged(t, source+state, source+state, source+state)
		got := fmt.Sprint(r.Level, " ", r.Headline, ":")
		for _, f := range r.Troubles {
			var actions []Action
			for _, s := range f.Steps {
				actions = append(actions, s.Action)
			}
			got += fmt.Sprint(" ", f.Kind, " ", actions)
		}
		if got != want || len(r.Outages) == 0 {
			t.Errorf("%s: got %q with the refusals %v, want %q", state, got, r.Outages, want)
		}
	}
}
