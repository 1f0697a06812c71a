package acceptance

import (
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestStatusNamesAMemberThatWasNeverReachable(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	first := harness.Start(t, 1).Nodes[0]
	closed := strconv.Itoa(harness.NewNode(t, "never started").Bus)
	second := harness.NewNode(t, "second", "--cluster-announce-bus-port", closed)
	second.Join = first.Addr()
	second.Launch()
	out := statusSays(t, 1, `(?s)never reachable.*`+closed+`.*firewall`, "", first.Addr())
	_, port, _ := net.SplitHostPort(second.Addr())
	if !strings.Contains(out, port) || strings.Contains(out, "is down") {
		t.Errorf("the status must name the node, and must not call it down:\n%s", out)
	}
	statusSays(t, 2, `admitted,\s+but\s+has\s+no\s+peer\s+connection`, "", second.Addr())
}

func TestStatusNamesAnExpiredCertificate(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("node")
	port := strconv.Itoa(harness.NewNode(t, "never started").Bus)
	n := harness.Start(t, 1, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key,
		"--tls-ca-cert-file", ca.file, "--appendonly", "no").Nodes[0]
	statusSays(t, 0, "^✓", "", n.Addr())
	ca.life = -time.Minute
	cert, key = ca.issue("expired")
	do(t, n, "CONFIG", "SET", "tls-cert-file", cert, "tls-key-file", key)
	statusSays(t, 1, `(?s)server certificate of \S+ has expired.*expired\.crt`, "", n.Addr())
	info := do(t, n, "INFO", "tls")
	for _, want := range []string{
		`tls_server_cert_expires_in_seconds:0`, `tls_cert_renewal_due:1`, `tls_ca_cert_expires_in_seconds:\d{4}`,
	} {
		if !regexp.MustCompile(want + "\r").MatchString(info) {
			t.Errorf("INFO tls lacks %s:\n%s", want, info)
		}
	}
}

// The status must first report that shard 2 has no archive directive. The only node of shard 2 is then killed, and the
// status must report that a move from that shard is stuck.
func TestStatusNamesAMissingArchiveAndAStuckMove(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 1, "--archive", t.TempDir())
	first, second := c.Nodes[0], c.Add("--shard", "2")
	statusSays(t, 1, "archive is not configured on shard 2", "", first.Addr())
	move := func(db, to string) {
		first.WaitFor("the start of a move", func() error {
			_, err := harness.Ask(first.Addr(), "FOXTAIL", "MOVE", "DB", db, "TO", to)
			return err
		})
	}
	// Database 2 cannot move back until shard 2 has finalized the first move, and no command shows when that has
	// happened. Shard 2 finalizes a move before it receives the next database, so the test also moves database 3.
	for _, db := range []string{"2", "3"} {
		move(db, "2")
		waitMoved(t, first)
	}
	second.Kill()
	move("2", "1")
	statusSays(t, 2, `(?s)move of database 2 from shard 2 is stuck.*attempts have failed.*FOXTAIL MOVE DB 2 TO 2`, "",
		first.Addr())
}
