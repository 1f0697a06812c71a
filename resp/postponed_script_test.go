package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// withTake defines the Lua function take, which writes a key of so many megabytes.
const withTake = "local function take(key, mb) return redis.call('bf.reserve', key, 0.01, mb * 755000) end "

func TestScriptWithSeveralLargeWritesRunsOrEvictsNothing(t *testing.T) {
	for _, tt := range []struct {
		name, script string
		fits         bool
	}{
		{"equal steps", "take('a', 24) take('b', 24)", true},
		{"small step after a large one", "take('a', 45) take('b', 17)", true},
		{"many steps", "for i = 1, 30 do take(i, 2) end", true},
		{"temporary keys", "for i = 1, 3 do take(i, 48) redis.call('del', i) end", true},
		{"copy of the first step", "take('a', 30) redis.call('copy', 'a', 'b')", true},
		{"checked replies", "assert(take('a', 42).ok) assert(take('b', 21).ok)", true},
		{"waits for its write", "local reply = take('a', 48) while type(reply) ~= 'table' do end", true},
		{"second step is too much", "take('a', 48) take('b', 20)", false},
		{"later steps are too much", "take('a', 48) for i = 1, 30 do take(i, 1) end", false},
		{"endless", "take('a', 48) for i = 1, 1e9 do take(i, 1) end", false},
		{"endless with checked replies", "for i = 1, 1e9 do assert(take(i, 3).ok) end", false},
	} {
		for _, inMulti := range []bool{false, true} {
			t.Run(fmt.Sprint(tt.name, "/", inMulti), func(t *testing.T) {
				h, c := fullCache(t, "volatile-lru", 63)
				h.rep.eng.OnLong(0, func(engine.LongScript, bool) engine.Verdict { return engine.Keep })
				request := []string{"EVAL", withTake + tt.script + " return redis.call('incr', 'n')", "0"}
				want := ":1 "
				if inMulti {
					c.expect("+OK\r\n", "MULTI")
					c.expect("+QUEUED\r\n", request...)
					request = []string{"EXEC"}
					want = "*1 :1 "
				}
				got := c.do(request...) + h.lead(c)
				if tt.fits && got != want || !tt.fits && strings.Count(got, "OOM ") != 1 {
					t.Errorf("got %q", got)
				}
				if !tt.fits {
					c.expect(":63\r\n", "DBSIZE")
				}
			})
		}
	}
}

func TestScriptThatIsKilledInItsTrialRunChangesNothing(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	h.rep.eng.OnLong(100_000, func(engine.LongScript, bool) engine.Verdict { return engine.Kill })
	got := c.do("EVAL", withTake+"take('a', 48) redis.call('incr', 'n') while true do end", "0") + h.lead(c)
	if !strings.HasPrefix(got, "-ERR Script killed") || strings.Count(got, "\n") != 1 {
		t.Errorf("got %q", got)
	}
	c.expect(":63\r\n", "DBSIZE")
}

// A script that has been short in 16 runs starts without a savepoint, and could not wait after its first write.
func TestFrequentScriptWithALargeWriteCanStillWait(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	script := withTake + "local n = redis.call('incr', 'n') take(n, 60) redis.call('expire', n, 1000) return n"
	for n := 1; n <= 20; n++ {
		if got := c.do("EVAL", script, "0") + h.lead(c); strings.TrimSpace(got) != fmt.Sprint(":", n) {
			t.Fatalf("run %d got %q", n, got)
		}
	}
}

func TestTrialRunOfAScriptWithoutASavepointIsUndone(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	script := withTake + "if ARGV[1] then take('a', 48) end return redis.call('incr', 'n')"
	for range 20 {
		c.do("EVAL", script, "0")
	}
	if got := c.do("EVAL", script, "0", "large") + h.lead(c); got != ":21 " {
		t.Errorf("got %q", got)
	}
}

func TestExpensiveCommandsShortenATrialRun(t *testing.T) {
	h, c := fullCache(t, "volatile-lru", 63)
	h.rep.eng.OnLong(0, func(engine.LongScript, bool) engine.Verdict { return engine.Keep })
	calls := 0
	h.rep.eng.OnScriptCall(func(int, [][]byte) { calls++ })
	script := "while redis.call('exists', 'big') == 0 do redis." + callLarge + " end return 7"
	if got := c.do("EVAL", script, "0") + h.lead(c); got != ":7 " || calls < 5 || calls > 1000 {
		t.Errorf("got %q after %d commands", got, calls)
	}
}
