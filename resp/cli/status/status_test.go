package status

import (
	"bufio"
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/client"
)

// serve starts a stub node on a free port, which answers each command with the result of reply.
func serve(t *testing.T, reply func(command string) string) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				in := bufio.NewReader(c)
				for {
					v, err := client.ReadReply(in, 0) // A request is a RESP array, so ReadReply can parse it.
					if err != nil {
						return
					}
					var words []string
					for _, e := range v.Elems {
						words = append(words, e.Str)
					}
					if _, err := c.Write([]byte(reply(strings.Join(words, " ")))); err != nil {
						return
					}
				}
			}()
		}
	}()
	return l.Addr().String()
}

// members builds a RAFT STATUS reply. Each argument has the fields and values of one node.
func members(nodes ...string) string {
	b := []byte("*" + string(rune('0'+len(nodes))) + "\r\n")
	for _, n := range nodes {
		b = client.AppendCommand(b, strings.Fields(n)...)
	}
	return string(b)
}

const (
	durable = "raft_leader aa aof_enabled 1 appendfsync always"
	serves  = "serving_reads ok serving_writes ok "
	first   = serves + "id aa address 10.0.0.1:6379 number 1 " +
		"raft_group_1 term=1,leader=1,commit=9,voters=1:9:0+2:9:0+3:9:0 " +
		"state up voter 1 role leader lag 0 raft_leader aa aof_enabled 1 appendfsync always raft_fsync_mean_usec 700 " +
		"raft_disk_free_bytes 212000000000 used_memory_dataset 9800000000 connected_clients 141 " +
		"keys 7 used_memory_rss 11000000000 instantaneous_ops_per_sec 250 uptime_in_seconds 3564000 foxtail_version 0.1.0"
	second = serves + "id bb address 10.0.0.2:6379 number 2 state up voter 1 role follower lag 12 " + durable
	third  = serves + "id cc address 10.0.0.3:6379 number 3 state up voter 1 role follower lag 0 " + durable
	gone   = "id cc address 10.0.0.3:6379 number 3 state down voter 1 role follower"
)

func TestStatusOutputAndExitCode(t *testing.T) {
	for _, test := range []struct {
		name  string
		reply string
		code  int
		want  []string
	}{
		{"well", members(first, second, third), exitWell, []string{
			"✓ Reads and writes are available",
			"NODE      ROLE      LAG    SYNC  DISK FREE     DATA  PROCESS  CLIENTS  REQ/S    UP FOR  VERSION\n" +
				"10.0.0.1  leader      0  0.7 ms     197 GB   9.1 GB    10 GB      141    250  41 d 6 h    0.1.0\n" +
				"10.0.0.2  follower   12       –          –  0 bytes  0 bytes        0      0       0 s        –\n"}},
		{"one is down", members(first, second, gone), exitWarning, []string{
			"▲ Reads and writes are available, but 10.0.0.3 is down", "RAFT SERVER REMOVE cc",
			"\n10.0.0.3  down        –       –          –        –        –        –      –         –        –\n"}},
		{"no majority", members(strings.ReplaceAll(first, " ok", " no-leader"),
			strings.Replace(second, "state up", "state down", 1), gone), exitFailure,
			[]string{"✕ The quorum is lost. Reads and writes fail on 10.0.0.1", "\n✕ The quorum is lost\n"}},
		{"no rights", "-NOPERM no\r\n", exitLogin, []string{"this user lacks permission\n", "NOPERM no\n"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			a := asker{nodes: []*access.Node{{Addr: serve(t, func(string) string { return test.reply })}}}
			var out strings.Builder
			if code := a.show(t.Context(), terminal{Writer: &out}); code != test.code {
				t.Errorf("exit code %d, want %d", code, test.code)
			}
			for _, want := range test.want {
				if !strings.Contains(out.String(), want) {
					t.Errorf("got\n%swhich lacks\n%s", out.String(), want)
				}
			}
		})
	}
}

func TestWatchDrawsInPlaceUntilItIsStopped(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var asked atomic.Int32
	a := asker{nodes: []*access.Node{{Addr: serve(t, func(command string) string {
		if command != "RAFT STATUS" {
			t.Errorf("polling sends %s", command)
		}
		if asked.Add(1) == 3 {
			stop()
		}
		return members(first)
	})}}}
	var out strings.Builder
	if code := a.watch(ctx, terminal{Writer: &out, styled: true, isInPlace: true}, time.Millisecond); code != exitWell {
		t.Errorf("exit code %d", code)
	}
	if n := strings.Count(out.String(), "\x1b[H"); n != 2 || !strings.HasSuffix(out.String(), "\x1b[J") {
		t.Errorf("drawn %d times: %q", n, out.String())
	}
}

func TestCommandLine(t *testing.T) {
	heard := make(chan string, 10)
	addr := serve(t, func(command string) string {
		heard <- command
		if strings.HasPrefix(command, "PING") {
			return "+PONG\r\n"
		}
		return "+OK\r\n"
	})
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("from a file\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("REDISCLI_AUTH", "secret")
	for _, test := range []struct {
		args  []string
		code  int
		heard string
	}{
		{[]string{addr, "--ready"}, exitWell, "AUTH secret|PING"},
		{[]string{"--ready", "--user", "fox", "--password-file", file, addr}, exitWell, "AUTH fox from a file|PING"},
		{[]string{addr}, exitFailure, "AUTH secret|RAFT STATUS"}, // The stub replies OK, which is not a valid status.
		{[]string{"--ready", addr, "and", "more"}, exitUsage, ""},
		{[]string{addr, "--password-file", file + "x"}, exitUsage, ""},
		{[]string{addr, "--nosuch"}, exitUsage, ""},
		{[]string{"--help"}, 0, ""},
	} {
		if code := Command(test.args); code != test.code {
			t.Errorf("%q: exit code %d, want %d", test.args, code, test.code)
		}
		var got []string
		for len(heard) > 0 {
			got = append(got, <-heard)
		}
		if strings.Join(got, "|") != test.heard {
			t.Errorf("%q: the node heard %q, want %s", test.args, got, test.heard)
		}
	}
}

func TestProbesOnce(t *testing.T) {
	stuck := members(strings.Replace(first, "writes ok", "writes no-quorum", 1), second, third)
	for probed, want := range map[string]int{stuck: exitFailure, "-ERR wrong number of arguments\r\n": exitWell} {
		var probes atomic.Int32
		a := asker{nodes: []*access.Node{{Addr: serve(t, func(command string) string {
			if command == "RAFT STATUS PROBE" {
				probes.Add(1)
				return probed
			}
			return members(first, second, third)
		})}}}
		var out strings.Builder
		if code := a.show(t.Context(), terminal{Writer: &out}); code != want || probes.Load() != 1 {
			t.Errorf("exit code %d after %d probes, want %d after one: %s", code, probes.Load(), want, &out)
		}
	}
}

func TestRemovedNodeFailsOnlyWhereItIsAsked(t *testing.T) {
	for id, want := range map[string]int{"aa": exitWarning, "bb": exitFailure} {
		a := asker{nodes: []*access.Node{{Addr: serve(t, func(command string) string {
			if command == "INFO raft" {
				return "+raft_node_id:" + id + "\r\n"
			}
			return members(first, strings.ReplaceAll(second, " ok", " removed"), third)
		})}}}
		var out strings.Builder
		if code := a.show(t.Context(), terminal{Writer: &out}); code != want {
			t.Errorf("at %s: exit code %d, want %d: %s", id, code, want, &out)
		}
	}
}

// The queried node has heard that the other shard serves, but no node of that shard has answered the status request.
// The command must therefore report that availability is unknown.
func TestSilentShardLeavesTheVerdictOpen(t *testing.T) {
	tier.Medium(t)
	a := asker{nodes: []*access.Node{{Addr: serve(t, func(command string) string {
		if command == "INFO raft" {
			return "+raft_node_id:aa\r\n"
		}
		return members(serves+"id aa address 10.0.0.1:6379 number 1 shard 1 state up voter 1 role leader "+
			"serving_shard_2 reads=ok,writes=ok "+durable,
			"id bb address 10.0.0.2:6379 number 2 shard 2 state silent voter 1 role leader")
	})}}}
	var out strings.Builder
	code := a.show(t.Context(), terminal{Writer: &out})
	if code != exitWarning || !strings.Contains(out.String(), "It is not known whether reads and writes") {
		t.Errorf("exit code %d, want %d and no verdict: %s", code, exitWarning, &out)
	}
}
