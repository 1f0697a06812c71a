package resp

import (
	"regexp"
	"testing"
	"time"
)

// Each background step takes a second here, as a scan of many keys would. The server must send newlines meanwhile, so
// that the replica does not time out.
func TestReplicaGetsNewlinesUntilItsCopyBegins(t *testing.T) {
	h := newHarness(t)
	h.rep.status.Level = 2
	posts := make(chan func(), 16)
	h.srv.background = func(work, done func()) {
		go func() {
			work()
			posts <- done
		}()
	}

	replica := h.dial()
	replica.expect("+OK\r\n", "REPLCONF", "capa", "eof")
	got := replica.do("PSYNC", "?", "-1")
	for ; replica.replicaStream.state != replicaLoads; got += replica.takeOutput() {
		h.now.Mono += time.Second
		h.runUntilIdle(replica)
		(<-posts)()
		h.runUntilIdle(replica)
	}

	want := regexp.MustCompile(`(?s)^\n\+FULLRESYNC \w+ \d+\r\n\n+\$EOF:\w{40}\r\nREDIS.*\w{40}$`)
	if !want.MatchString(got) {
		t.Errorf("the replica gets %q", got)
	}
}
