package copies

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// REPLICAOF NO ONE replies OK only if the cluster has a complete copy of the Redis primary, or if nothing listens at
// the primary's address. REPLICAOF NO WAIT abandons the migration without a copy.
//
//ci:race
func TestCutoverRequiresCompletedFullSync(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	from, _ := redisServer(t, "--repl-diskless-sync", "yes", "--repl-diskless-sync-delay", "1")
	if v, err := harness.Ask(from, "SET", "k", "theirs"); err != nil || v.IsError() {
		t.Fatal(v, err)
	}
	host, port, _ := net.SplitHostPort(from)
	n := harness.Start(t, 3, "--appendonly", "no").Nodes[2]
	expect := func(want string, args ...string) {
		t.Helper()
		v, err := harness.Ask(n.Addr(), args...)
		if !strings.HasPrefix(v.Str, want) {
			t.Fatalf("%s: %v %v, want %q", args, v, err, want)
		}
	}
	do(t, n, "SET", "k", "ours")

	expect("OK", "REPLICAOF", host, strconv.Itoa(harness.FreePort(t)))
	expect("OK", "REPLICAOF", "NO", "ONE")
	expect("ours", "GET", "k")

	expect("OK", "CONFIG", "SET", "masterauth", "wrong")
	expect("OK", "REPLICAOF", host, port)
	expect("ERR there is no complete copy of "+from+" (ERR", "REPLICAOF", "NO", "ONE")
	expect("READONLY", "SET", "k", "too early")
	expect("OK", "REPLICAOF", "NO", "WAIT")
	expect("ours", "GET", "k")

	expect("OK", "CONFIG", "SET", "masterauth", "")
	expect("OK", "REPLICAOF", host, port)
	expect("OK", "REPLICAOF", "NO", "ONE")
	expect("theirs", "GET", "k")
	expect("OK", "SET", "k", "new")
}

// cutOver sends REPLICAOF NO ONE or REPLICAOF NO WAIT, depending on word. It returns an error reply as an error.
func cutOver(t *testing.T, addr, word string) error {
	t.Helper()
	c := dial(t, addr)
	c.Timeout = harness.WaitMax
	v, err := c.Do("REPLICAOF", "NO", word)
	if err != nil {
		t.Fatal(err)
	}
	if v.IsError() {
		return errors.New(v.Str)
	}
	return nil
}

// In each case, the replication link suffers a fault, and the Redis primary then accepts one more write. The cutover
// must be refused unless the cluster receives that write or nothing listens at the primary's address.
func TestCutoverNeedsProofOfTheLastWrite(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	type fault func(*testing.T, *relay)
	stalls := func(s stall, d time.Duration) fault { return func(_ *testing.T, r *relay) { r.stallFor(s, d) } }
	replaced := func(t *testing.T, r *relay) {
		other := emptyRedis(t)
		r.update(func() { r.target = other })
	}
	const unconfirmed = "has not confirmed its last writes"

	for _, tc := range []struct {
		name, word string
		deniesInfo bool
		fault      fault
		refusal    string // a part of the expected error, or empty if the reply must be OK
		value      string // the key's expected value in the cluster after a successful cutover
	}{
		{"long stall", "ONE", false, stalls(stallsEverything, time.Hour), unconfirmed, ""},
		{"stuck stream", "ONE", false, stalls(stallsReplication, time.Hour), unconfirmed, ""},
		{"stream that recovers", "ONE", false, stalls(stallsReplication, 6*time.Second), "", "last"},
		{"late stream without INFO", "ONE", true, stalls(stallsReplication, time.Second), "", "last"},
		{"unnoticed restart", "ONE", false, replaced, "cannot resume", ""},
		{"nothing listens", "ONE", false, func(_ *testing.T, r *relay) { r.stop() }, "", "first"},
		{"giving up", "WAIT", false, stalls(stallsEverything, time.Hour), "", "first"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			args := []string{"--repl-ping-replica-period", "1"}
			if tc.deniesInfo {
				args = append(args, "--rename-command", "INFO", "HIDDEN")
			}
			from, _ := redisServer(t, args...)
			path := startRelay(t, from)
			n := startInMemory(t)
			mustAsk(t, from, "SET", "k", "first")
			replicaOf(t, n.Addr(), path.addr())
			waitForInfo(t, dial(t, n.Addr()), "master_link_status:up")

			tc.fault(t, path)
			mustAsk(t, from, "SET", "k", "last")
			err := cutOver(t, n.Addr(), tc.word)

			if tc.refusal != "" {
				wantTexts(t, fmt.Sprint(err), tc.refusal)
				wantTexts(t, replyOf(n.Addr(), "SET", "k", "early")(), "READONLY")
				do(t, n, "REPLICAOF", "NO", "WAIT")
			} else if got := do(t, n, "GET", "k"); err != nil || got != tc.value {
				t.Errorf("got %v and the value %q, want OK and %q", err, got, tc.value)
			}
			if tc.deniesInfo {
				waitForText(t, "needs +info", n.Log)
			}
			do(t, n, "SET", "k", "new")
		})
	}
}

// wantResumedCutover resumes replication after a failed cutover, and cuts over again. The node must receive the value
// "last" without a full synchronization.
func wantResumedCutover(t *testing.T, n *harness.Node, from string) {
	t.Helper()
	wantTexts(t, replyOf(n.Addr(), "SET", "k", "early")(), "READONLY")
	copies := func() string { return field(mustAsk(t, from, "INFO", "stats").Str, "sync_full") }
	before := copies()

	replicaOf(t, n.Addr(), from)
	err := cutOver(t, n.Addr(), "ONE")

	if got := do(t, n, "GET", "k"); err != nil || got != "last" {
		t.Errorf("got %v and the value %q, want OK and the last value", err, got)
	}
	if after := copies(); after != before {
		t.Errorf("sync_full has grown from %s to %s", before, after)
	}
}

func TestTimedOutCutoverResumesWithoutFullSync(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	from := emptyRedis(t)
	path := startRelay(t, from)
	n := startInMemory(t)
	mustAsk(t, from, "SET", "k", "first")
	replicaOf(t, n.Addr(), path.addr())
	waitForInfo(t, dial(t, n.Addr()), "master_link_status:up")

	path.setStall(stallsEverything)
	wantTexts(t, fmt.Sprint(cutOver(t, n.Addr(), "ONE")), "may be missing", "resumes replication")
	path.setStall(stallsNothing)
	mustAsk(t, from, "SET", "k", "last")

	wantResumedCutover(t, n, path.addr())
}

func TestCutoverFailsAtAReplicaWithoutItsPrimary(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	primary, replica := emptyRedis(t), emptyRedis(t)
	path := startRelay(t, primary)
	careful, hasty := startInMemory(t), startInMemory(t)
	mustAsk(t, primary, "SET", "k", "first")
	for _, link := range [][2]string{{replica, path.addr()}, {careful.Addr(), replica}, {hasty.Addr(), replica}} {
		replicaOf(t, link[0], link[1])
		waitForInfo(t, dial(t, link[0]), "master_link_status:up")
	}

	path.stop()
	waitForInfo(t, dial(t, replica), "master_link_status:down")
	mustAsk(t, primary, "SET", "k", "last")

	wantTexts(t, fmt.Sprint(cutOver(t, careful.Addr(), "ONE")), "without a connection to its primary", "NO WAIT")
	wantResumedCutover(t, careful, primary)

	err := cutOver(t, hasty.Addr(), "WAIT")
	if got := do(t, hasty, "GETSET", "k", "new"); err != nil || got != "first" {
		t.Errorf("NO WAIT: got %v and the value %q, want OK and the first value", err, got)
	}
}

// A failover makes the source a replica of its former replica. A cluster that has chosen a replica from the start may
// still cut over.
func TestCutoverFailsAfterAFailoverOfTheSource(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	first, second := emptyRedis(t), emptyRedis(t)
	n, later := startInMemory(t), startInMemory(t)
	follow := func(replica, primary string) {
		replicaOf(t, replica, primary)
		waitForInfo(t, dial(t, replica), "master_link_status:up")
	}
	follow(second, first)
	follow(n.Addr(), first)

	mustAsk(t, second, "REPLICAOF", "NO", "ONE")
	follow(first, second)
	waitForInfo(t, dial(t, n.Addr()), "master_failed_over:1")
	wantTexts(t, fmt.Sprint(cutOver(t, n.Addr(), "ONE")), "has become a replica of "+second)

	follow(later.Addr(), first)
	if err := cutOver(t, later.Addr(), "ONE"); err != nil {
		t.Errorf("a deliberate migration from a replica fails: %v", err)
	}

	mustAsk(t, second, "SET", "k", "last")
	wantResumedCutover(t, n, second)
}

// The cutover itself asks for the role, because the source keeps its link until it reaches its new primary.
func TestCutoverFailsRightAfterADemotionOfTheSource(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	from, n := emptyRedis(t), startInMemory(t)
	replicaOf(t, n.Addr(), from)
	waitForInfo(t, dial(t, n.Addr()), "master_link_status:up")

	path := startRelay(t, emptyRedis(t))
	path.setStall(stallsEverything)
	replicaOf(t, from, path.addr())
	wantTexts(t, fmt.Sprint(cutOver(t, n.Addr(), "ONE")), "has become a replica of "+path.addr())
	do(t, n, "REPLICAOF", "NO", "WAIT")
	do(t, n, "SET", "k", "new")
}

func TestLogNamesOutputBufferLimitWhenRedisDropsTheLink(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	from, _ := redisServer(t, "--rdb-key-save-delay", "100000", "--repl-backlog-size", "16kb", "--appendonly", "no")
	mustAsk(t, from, "CONFIG", "SET", "client-output-buffer-limit", "replica 64kb 0 0")
	mustAsk(t, from, "EVAL", "for i = 1, 10 do redis.call('SET', i, i) end", "0")
	n := startInMemory(t)
	replicaOf(t, n.Addr(), from)

	waitForText(t, "client-output-buffer-limit replica", func() string {
		mustAsk(t, from, "SET", "large", strings.Repeat("x", 128<<10))
		return n.Log()
	})
}
