package status

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/health"
)

// usageAt returns the fields of a node's usage, whose counters grow with the seconds.
func usageAt(seconds int) string {
	return fmt.Sprintf(" usage_users 1 database_1 keys=480210,bytes=2048,maxmemory=4096,policy=allkeys-lru,hits=93,"+
		"misses=7,evicted=%d usage_of:shop connections=24,commands=%d,bytes_in=%d,bytes_out=9,"+
		"password=0:0,password=24:1", 210*seconds, 1830*seconds, 3072*seconds)
}

func TestUsageTablesHaveRatesFromTwoSamples(t *testing.T) {
	sample := func(seconds int64, uncounted ...string) *result {
		return &result{usage: &usageSample{at: time.Unix(seconds, 0), Usage: health.Usage{
			Databases: []health.DatabaseUsage{
				{DB: 1, Keys: 480210, Bytes: 2048, Policy: "allkeys-lru", Hits: 93, Misses: 7, Evicted: 210 * seconds},
				{DB: 2, Keys: 9, Bytes: 4100, MaxmemoryBytes: 4096, Policy: "noeviction", Full: true},
			},
			Users: []health.UserUsage{
				{Name: "a\x1b[2J", Commands: 1e6},
				{Name: "shop", Connections: 24, Commands: 1830 * seconds, BytesIn: 3072 * seconds,
					BytesOut: 99 - seconds, Passwords: []nodestatus.PasswordUsage{{}, {Connections: 24}}},
			},
			Uncounted: uncounted, HistorySeconds: 60 * seconds,
		}}}
	}
	var out strings.Builder
	tables := usageTables{terminal: terminal{Writer: &out}}
	draw := func(r *result) string {
		out.Reset()
		if err := tables.print(r); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}

	const withoutRates = "shop           24      –     –      –"
	if got := draw(sample(1)); !strings.Contains(got, withoutRates) {
		t.Errorf("the first sample has rates:\n%s", got)
	}

	const want = `DB     KEYS    DATA   LIMIT  POLICY       HITS  EVICTED/S
1   480,210  2.0 KB       –  allkeys-lru  93 %        210
2         9  4.0 KB  4.0 KB  noeviction      –          0  full

USER      CLIENTS  REQ/S     IN/S    OUT/S  PASSWORDS
shop           24  1,830   3.0 KB        –  1: no login; 2: 24 clients
a\x1b[2J        0      0  0 bytes  0 bytes  –

Passwords are numbered as in ACL GETUSER. A node knows only the logins since its start, and the latest start was ` +
		"3 minutes ago.\n"
	if got := draw(sample(3)); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}

	if got := draw(sample(4, "fox3")); !strings.Contains(got, withoutRates) ||
		!strings.Contains(got, "The clients of fox3 are not counted") {
		t.Errorf("a sample without fox3 has rates, or does not name that node:\n%s", got)
	}
}

func TestUsageAsksTwiceAndExplainsItsExitCode(t *testing.T) {
	t.Parallel()
	var samples atomic.Int32
	a := asker{wantsUsage: true, nodes: []*access.Node{{Addr: serve(t, func(command string) string {
		if command == "RAFT STATUS USAGE" {
			return members(first+usageAt(int(samples.Add(1))), second+" usage_users 0", gone)
		}
		return members(first, second, gone)
	})}}}

	var out strings.Builder
	code := a.showUsage(t.Context(), terminal{Writer: &out})
	for _, want := range []string{"but 10.0.0.3 is down\n", "\n1   480,210", "\nshop ", "clients of 10.0.0.3 are not"} {
		if code != exitWarning || samples.Load() != 2 || !strings.Contains(out.String(), want) {
			t.Errorf("exit code %d after %d samples, want %q in\n%s", code, samples.Load(), want, &out)
		}
	}
}

func TestUsageFromThePreviousReleaseNamesTheUncountedNodes(t *testing.T) {
	got, code := askJSON(t, serve(t, func(command string) string {
		if command == "RAFT STATUS USAGE" {
			return "-ERR syntax error\r\n"
		}
		return members(first, second+" usage_users 1 database_1 keys=5", third+" usage_users 0 database_1 keys=5")
	}))
	for _, want := range []string{`"db":1,"keys":5,`, `"users":[],"uncounted":["10.0.0.1","10.0.0.2"]`} {
		if code != exitWell || !strings.Contains(got, want) {
			t.Errorf("exit code %d, want %s in %s", code, want, got)
		}
	}
}

func TestVeryLongNameWidensOnlyItsOwnRow(t *testing.T) {
	long := strings.Repeat("x", 1000)
	got := terminal{}.table([]tableColumn{{head: "USER", isLeft: true}, {head: "N"}},
		[][]cell{cellsOf("worker", "1"), cellsOf(long, "2")})
	if want := "USER    N\nworker  1\n" + long + "  2\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
