package acceptance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// send sends commands without waiting for their replies.
func (c talk) send(commands ...[]string) {
	c.t.Helper()
	for _, command := range commands {
		if err := c.conn.Send(command...); err != nil {
			c.t.Fatal(err)
		}
	}
}

// replies reads n replies, and returns them as strings.
func (c talk) replies(n int) (texts []string) {
	c.t.Helper()
	for range n {
		v, err := c.conn.Receive()
		if err != nil && !v.IsError() {
			c.t.Fatal(err)
		}
		texts = append(texts, history.ReplyText(v))
	}
	return texts
}

// each sends n commands in pipelines, and fails the test if one of them gets an error.
func (c talk) each(n int, command func(i int) []string) {
	c.t.Helper()
	for from := 0; from < n; from += 200 {
		to := min(from+200, n)
		for i := from; i < to; i++ {
			c.send(command(i))
		}
		for _, text := range c.replies(to - from) {
			if strings.HasPrefix(text, "-") {
				c.t.Fatalf("%.40q: %s", command(from), text)
			}
		}
	}
}

// sendTransaction sends a transaction, and returns a function that waits for the reply to its EXEC.
func (c talk) sendTransaction(commands ...[]string) (reply func() string) {
	c.send(slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}})...)
	return func() string { return c.replies(len(commands) + 2)[len(commands)+1] }
}

// randomWords returns n words of eight letters from an alphabet.
func randomWords(r *rand.Rand, n int, alphabet string) []string {
	words := make([]string, n)
	for i := range words {
		word := make([]byte, 8)
		for j := range word {
			word[j] = alphabet[r.IntN(len(alphabet))]
		}
		words[i] = string(word)
	}
	return words
}

const hexDigits = "0123456789abcdef"

// endlessQuery creates and fills the search index i, and returns a query that is within all size limits but takes
// minutes.
func endlessQuery(c talk) string {
	r := rand.New(rand.NewPCG(1, 2))
	c.want("FT.CREATE i PREFIX 1 d SCHEMA t TEXT NOSTEM", "OK")
	c.each(300, func(i int) []string {
		return []string{"HSET", fmt.Sprint("d", i), "t", "fox " + strings.Join(randomWords(r, 100, hexDigits), " ")}
	})
	return "%%%" + strings.Join(randomWords(r, 8000, "ghijklmnop"), "%%%|%%%") + "%%%"
}

// killWhenBusy repeats SCRIPT KILL at a node until the node has something to kill.
func killWhenBusy(t *testing.T, n *harness.Node) {
	t.Helper()
	killer := talkTo(t, n.Addr())
	within(t, harness.WaitMax, "SCRIPT KILL", func() error {
		if got := killer.say("SCRIPT KILL"); got != history.OK {
			return fmt.Errorf("it replies %s", got)
		}
		return nil
	})
}

// Long search queries in transactions and scripts must end at their time limit, or on SCRIPT KILL at a follower. A node
// that replays the log after a restart must not get stuck in them again.
//
//ci:race
func TestLongQueriesInTransactionsTimeOutOrCanBeKilled(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	// These settings avoid timeouts and BUSY errors on a busy machine.
	c := harness.Start(t, 3, "--failover-hold", "20000", "--busy-reply-threshold", "0")
	followers := c.Followers()
	client := talkTo(t, followers[0].Addr())
	query := endlessQuery(client)
	incr, quick := []string{"INCR", "n"}, strings.Fields("FT.SEARCH i fox LIMIT 0 0")

	got := client.sendTransaction(incr, []string{"FT.SEARCH", "i", query, "TIMEOUT", "50"}, quick, incr)()
	if want := "*4 1 -Timeout limit was reached *1 300 2"; got != want {
		t.Errorf("TIMEOUT in a transaction: got %s, want %s", got, want)
	}

	client.want("CONFIG SET search-timeout 50", "OK")
	client.send([]string{"EVAL_RO", "return redis.pcall('FT.SEARCH', 'i', ARGV[1]).err", "0", query})
	if got := client.replies(1)[0]; got != "Timeout limit was reached" {
		t.Errorf("search-timeout in a read-only script: got %s", got)
	}

	// One SCRIPT KILL ends all queries of a transaction, and the commands between them run.
	endless := []string{"FT.SEARCH", "i", query, "TIMEOUT", "0"}
	// Wait until the leader has applied the previous query, which SCRIPT KILL could otherwise hit.
	do(t, c.Leader(), "DBSIZE")
	reply := client.sendTransaction(incr, endless, endless, incr, endless, incr)
	killWhenBusy(t, followers[1])
	if got := reply(); strings.Count(got, "killed by user") != 3 || !strings.HasSuffix(got, " 5") {
		t.Errorf("SCRIPT KILL in a transaction: got %s", got)
	}

	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, n := range c.Nodes {
		n.Launch()
	}
	c.WaitReady()
	for _, n := range c.Nodes {
		if got := do(t, n, "GET", "n"); got != "5" {
			t.Errorf("after a restart, %s has %s", n.Name, got)
		}
	}
}
