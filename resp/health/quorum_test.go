package health

import (
	"strings"
	"testing"
)

func TestEmptyNodeProtectsTheOnlyCopy(t *testing.T) {
	empty := "state=up voter=0 loading=1 join_trouble=x join_cause=no-quorum join_addresses=a:1 " +
		fails("loading", "loading")
	for mode, want := range map[string]string{
		" aof_enabled=0": "a:1 has the only copy of the data, in memory: do not stop a:1.",
		" aof_enabled=1": "Keep the data of a:1, which may be the only copy.",
	} {
		got := said(t, Reader{}, empty+mode)
		if !strings.HasPrefix(got, "The quorum is lost") || !strings.Contains(got, want) ||
			!strings.Contains(got, "foxtail status a:1") {
			t.Errorf("%s: got %s, want %q", mode, got, want)
		}
	}
}
