package sim

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// commitTime is an upper bound on the time to commit a write and reply, in the scenarios of this file.
const commitTime = 8 * time.Millisecond

// playTimers runs a script on three nodes with a fast network. For the duration churn, a key of database 1 expires in
// every millisecond, so the leader keeps delaying expirations in order to batch them into few log entries.
func playTimers(t *testing.T, level int, churn time.Duration, script func(s scenario)) {
	t.Helper()
	w := newScenarioWorld(layout{mode: Always, nodes: 3, isLarge: true})
	w.cfg.netDelay, w.cfg.syncCost = 200*time.Microsecond, 200*time.Microsecond
	for _, p := range w.procs {
		p.skew, p.drift, p.level = 0, 0, level
	}
	playIn(t, w, func(s scenario) {
		s.until("the level is raised", healLimit, func() bool { return s.state().Level() == level })
		s.addKeys(int(churn.Milliseconds()), 1)
		script(s)
	})
}

func (s scenario) state() *engine.Engine { return s.leader(1).machines[1].state() }

// addKeys adds n keys to database 1, which expire at intervals of gapMs milliseconds.
func (s scenario) addKeys(n, gapMs int) {
	c := s.connect(s.leader(1))
	c.expect(history.OK, "SELECT", "1")
	c.expect(history.Null, "EVAL", "for i = 1, ARGV[1] do redis.call('SET', i, 1, 'PX', 1 + i * ARGV[2]) end", "0",
		strconv.Itoa(n), strconv.Itoa(gapMs))
}

// entriesInASecond runs the cluster for a second, and returns the number of new log entries.
func (s scenario) entriesInASecond() uint64 {
	before := s.state().Applied()
	s.runFor(time.Second)
	return s.state().Applied() - before
}

// repeat makes the client send a command again shortly after each reply.
func (c *scriptedClient) repeat(args ...string) {
	c.onReply = func(respclient.Value) { c.then(3*time.Millisecond, func() { c.send(args) }) }
	c.send(args)
}

// pipeline sends the semicolon-separated commands in lines as one pipeline, and returns the replies joined by
// semicolons.
func (c *scriptedClient) pipeline(lines string) string {
	var commands [][]string
	for line := range strings.SplitSeq(lines, ";") {
		commands = append(commands, strings.Fields(line))
	}
	c.replies = nil
	c.send(commands...)
	c.w.until("replies to "+lines, giveUpAfter, func() bool { return len(c.replies) >= len(commands) })
	replies := strings.Join(c.replies, ";")
	c.replies = nil
	return replies
}

func TestTimersOfKeysShareEntries(t *testing.T) {
	playTimers(t, engine.Level, 1500*time.Millisecond, func(s scenario) {
		for _, p := range s.load.procs() {
			c := s.connect(p)
			c.pipeline("SELECT 1;SET live 1 EX 100;HELLO 3;CLIENT TRACKING ON")
			c.repeat("GET", "live")
		}
		if n := s.entriesInASecond(); n < 10 || n > 13 {
			s.failf("C30: %d entries in a second, want 10 to 13", n)
		}
	})
}

// During a rolling upgrade, the leader must not delay expirations to batch them, because a node of an older version
// would serve the expired keys in the meantime.
func TestTimersAreNotHeldDuringAnUpgrade(t *testing.T) {
	tier.Medium(t)
	playTimers(t, 5, 1500*time.Millisecond, func(s scenario) {
		if n := s.entriesInASecond(); n < uint64(time.Second/commitTime) {
			s.failf("C30: only %d entries in a second at an older level", n)
		}
	})
}

func TestTimersOfWorkersShareEntries(t *testing.T) {
	playTimers(t, engine.Level, 0, func(s scenario) {
		var workers []*scriptedClient
		for range 100 {
			workers = append(workers, s.connect(s.leader(1)))
		}
		ended := map[uint64]bool{}
		for _, c := range workers {
			c.onReply = func(respclient.Value) { ended[s.state().Applied()] = true }
			c.send([]string{"BRPOP", "queue", "2"})
			s.runFor(10 * time.Millisecond)
		}
		s.runFor(2100 * time.Millisecond)
		if len(ended) > 13 || s.state().Blocked() > 0 {
			s.failf("C30: %d entries have ended the calls, and %d calls are left", len(ended), s.state().Blocked())
		}
	})
}

func TestTimersHideExpiredKeysFromAllReads(t *testing.T) {
	const key, field = "SET k v PX 20", "HSET k f v;HPEXPIRE k 20 FIELDS 1 f"
	tests := []struct{ write, read, want string }{
		{key, "GET k", history.Null},
		{key, "EXISTS a;EXISTS a k;EXISTS k", "0;0;0"},
		{key, "EXISTS k;SET k w;DEL k", "0;+OK;1"},
		{key, "DBSIZE", "0"},
		{key, "KEYS *", "*0"},
		{key, "SCAN 0", "*2 0 *0"},
		{key, "EVAL_RO return(redis.call('EXISTS','k')) 0", "0"},
		{key, "MULTI;EXISTS k;EXEC", "+OK;+QUEUED;*1 0"},
		{key, "WATCH k;MULTI;DEL k;EXEC", "+OK;+OK;+QUEUED;*1 0"},
		{field, "HLEN k", "0"},
		{field, "FT.SEARCH index @f:{v}", "*1 0"},
	}
	playTimers(t, engine.Level, 4*time.Second, func(s scenario) {
		leader, behind, ahead := s.voters(1)
		behind.skew, ahead.skew = -5*time.Second, 5*time.Second
		writer := s.connect(leader)
		writer.expect(history.OK, "FT.CREATE", "index", "SCHEMA", "f", "TAG")
		for _, p := range []*proc{leader, behind, ahead} {
			c := s.connect(p)
			for _, tt := range tests {
				writer.pipeline(tt.write)
				s.runFor(20*time.Millisecond + commitTime)
				if got := c.pipeline(tt.read); got != tt.want {
					s.failf("C30: node %d replies %q to %s after the TTL, want %q", p.i, got, tt.read, tt.want)
				}
			}
		}
	})
}

// A command that reads all keys, such as DBSIZE, does not wait for a log entry each time. It must still count no key
// that expired more than one commit time ago.
func TestTimersKeepUpWithASeriesOfScans(t *testing.T) {
	playTimers(t, engine.Level, time.Second, func(s scenario) {
		_, follower, _ := s.voters(1)
		c := s.connect(follower)
		c.expect(history.OK, "SELECT", "1")
		endMs, _ := strconv.ParseInt(c.do("PEXPIRETIME", "1000"), 10, 64)
		for range 100 {
			most := endMs - follower.instant().UnixMs + commitTime.Milliseconds()
			if n, err := strconv.ParseInt(c.do("DBSIZE"), 10, 64); err != nil || n > most {
				s.failf("C30: DBSIZE is %d, want at most %d: %v", n, most, err)
			}
		}
	})
}

func TestTimersInvalidateCachesOnTime(t *testing.T) {
	playTimers(t, engine.Level, time.Second, func(s scenario) {
		for _, p := range s.load.procs() {
			c := s.connect(p)
			c.pipeline("HELLO 3;CLIENT TRACKING ON;SET k v PX 20;GET k")
			s.runFor(20*time.Millisecond + commitTime)
			if len(c.replies) != 1 {
				s.failf("C30: node %d has sent %q after the TTL, want an invalidation", p.i, c.replies)
			}
		}
	})
}

func TestTimersInvalidateCachesAheadOfABacklog(t *testing.T) {
	tier.Medium(t)
	playTimers(t, engine.Level, 0, func(s scenario) {
		writer := s.connect(s.leader(1))
		// The cached keys are in a later database than the other keys, so they are removed last.
		writer.expect(history.Null, "EVAL", `for i = 1, 10000 do redis.call('SET', i, 1, 'PX', 2000) end
			redis.call('SELECT', 1) redis.call('SET', 'k', 1, 'PX', 2000)
			redis.call('HSET', 'h', 'f', 1) redis.call('HPEXPIRE', 'h', 2000, 'FIELDS', 1, 'f')`, "0")
		endMs, _ := strconv.ParseInt(writer.do("PEXPIRETIME", "1"), 10, 64)
		var caches []*scriptedClient
		for _, p := range s.load.procs() {
			for _, read := range []string{";GET k", ";HGET h f", " BCAST PREFIX k"} {
				c := s.connect(p)
				c.pipeline("SELECT 1;HELLO 3;CLIENT TRACKING ON" + read)
				caches = append(caches, c)
			}
		}
		s.runFor(time.Duration(endMs-s.leader(1).instant().UnixMs)*time.Millisecond + commitTime)
		for i, c := range caches {
			if len(c.replies) != 1 {
				s.failf("C30: client %d has received %q after the TTL, want an invalidation", i, c.replies)
			}
		}
		// The first transaction removes the watched key, even though the transaction only reads.
		writer.pipeline("SELECT 1;WATCH k;MULTI;EXISTS k;EXEC")
		if got := writer.pipeline("WATCH k;MULTI;EXISTS k;EXEC"); got != "+OK;+OK;+QUEUED;*1 0" {
			s.failf("C30: the retry of a transaction that watches an expired key gets %q", got)
		}
		if _, exists := s.state().Timers().Backlog(); !exists {
			s.failf("the backlog has ended too early for this test")
		}
	})
}

func TestTimeoutsAreLateByAtMostATenthOfTheirLength(t *testing.T) {
	tier.Medium(t)
	playTimers(t, engine.Level, 4*time.Second, func(s scenario) {
		_, follower, _ := s.voters(1)
		c := s.connect(follower)
		for _, ms := range []int{20, 200, 1270} {
			length, text := time.Duration(ms)*time.Millisecond, strconv.Itoa(ms)
			timeout, lease := "XREAD BLOCK "+text+" STREAMS s $", "LOCK l "+text+";LOCK l 1 BLOCK 0"
			for _, wait := range []string{timeout, lease} {
				began := s.now
				c.pipeline(wait)
				late := s.now - began - length
				if late < -time.Millisecond || late > min(length/10+commitTime, 100*time.Millisecond) {
					s.failf("C30: %s ends %v late", wait, late)
				}
			}
		}
	})
}

func TestTimersRemoveMassExpiryInSteps(t *testing.T) {
	tier.Medium(t)
	playTimers(t, engine.Level, 0, func(s scenario) {
		c := s.connect(s.leader(1))
		c.expect(history.OK, "SELECT", "1")
		s.addKeys(5000, 0)
		s.runFor(time.Millisecond)
		c.expect("0", "DBSIZE")
		var left []int
		s.until("C30: all keys are removed", 200*time.Millisecond, func() bool {
			n, _ := s.state().Timers().Backlog()
			left = append(left, n)
			return n == 0
		})
		if len(slices.Compact(left)) < 4 {
			s.failf("C30: the keys were removed in too few steps: %v", left)
		}
	})
}

// On a full disk, each log entry uses up a part of the reserved space, and keys cannot expire once that space is gone.
// Many keys must therefore expire in few entries.
func TestTimersNeedFewEntriesOnAFullDisk(t *testing.T) {
	play(t, layout{mode: Always, nodes: 1}, func(s scenario) {
		c := s.connect(s.leader(1))
		c.expect(history.Null, "EVAL", "for i = 1, 5000 do redis.call('SET', i, 1, 'EX', 20) end", "0")
		expiresAt := s.now + 20*time.Second
		s.faults.fill(s.leader(1), 0, 0)
		for i := 0; !strings.HasPrefix(c.do("SET", "key"+strconv.Itoa(i), probeValue), "-NOSPACE"); i++ {
			if s.now > expiresAt-time.Second {
				s.failf("the disk does not become full")
			}
		}
		s.runFor(expiresAt + 500*time.Millisecond - s.now)
		if left, _ := s.state().Timers().Backlog(); left > 0 {
			s.failf("C30: %d expired keys are left", left)
		}
	})
}
