package importer

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/client"
)

// timeReply is the reply to TIME at 1,000,000 ms.
const timeReply = "*2\r\n+1000\r\n+0\r\n"

// replying returns a connection to a server that ignores its requests and sends these replies.
func replying(t *testing.T, replies string) *master {
	near, far := net.Pipe()
	t.Cleanup(func() { near.Close() })
	go io.Copy(io.Discard, far)
	return &master{conn: near, in: bufio.NewReader(strings.NewReader(replies))}
}

// deadlines is a reader that records the expiry time of each key.
type deadlines struct {
	reader
	byKey map[string]int64
}

func (d deadlines) progress(int, int) {}

func (d deadlines) record(r *value.RDBRecord) error {
	d.byKey[string(r.Key)] = r.UntilMs
	return nil
}

func TestKeyThatExpiresDuringItsImportDoesNotBecomePermanent(t *testing.T) {
	m := replying(t, timeReply+"+payload\r\n:-2\r\n"+"+payload\r\n:0\r\n")
	got := deadlines{byKey: map[string]int64{}}
	m.oldTTL = true
	err := new(server).values(m, 0, []client.Value{{Str: "gone"}, {Str: "due"}}, got)
	if err != nil || len(got.byKey) != 1 || got.byKey["due"] != 1_000_000 {
		t.Errorf("got the expiry times %v and %v, want only due at 1000000", got.byKey, err)
	}
}

func TestVerifyReportsAMissingKeyUnlessItHasExpired(t *testing.T) {
	for untilMs, want := range map[int64]int{0: 1, 999_000: 0, 2_000_000: 1} {
		v := verifier{report: report{log: func(string) {}}, node: replying(t, "+OK\r\n$-1\r\n:-2\r\n"+timeReply),
			batch: []value.RDBRecord{{Key: []byte("k"), Value: dump(t, []string{"SET", "k", "v"}), UntilMs: untilMs}}}
		if err := v.flush(); err != nil || v.differs != want {
			t.Errorf("expiry at %d: got %d differences and %v, want %d", untilMs, v.differs, err, want)
		}
	}
}

func TestVerifyFailsIfADatabaseCannotBeSelected(t *testing.T) {
	v := verifier{node: replying(t, "-ERR DB index is out of range\r\n")}
	if _, err := v.askIn(20); err == nil || err.Error() != "database 20: ERR DB index is out of range" {
		t.Errorf("got %v, want the refusal of SELECT", err)
	}
}

// PTTL needs TIME, which a user may lack, and is less exact than PEXPIRETIME.
func TestRedirectedProbeKeepsAbsoluteExpiryTimes(t *testing.T) {
	for reply, want := range map[string]bool{
		":-2": false, "-MOVED 0 127.0.0.1:1": false, "-ASK 0 127.0.0.1:1": false, "-CLUSTERDOWN Hash slot": false,
		"-ERR unknown command": true, "-NOPERM no permission": true,
	} {
		replies, err := replying(t, reply+"\r\n").ask([]string{"PEXPIRETIME", ""})
		if err != nil {
			t.Fatal(err)
		}
		if got := refusesCommand(replies[0]); got != want {
			t.Errorf("%q counts as a refusal: %v, want %v", reply, got, want)
		}
	}
}
