package resp

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestScriptAfterScriptDebugIsRefused(t *testing.T) {
	const (
		write   = "EVAL return(redis.call('incr','n')) 0"
		read    = "return(7)"
		noDebug = "-ERR the script debugger is not supported: scripts run on every node\r\n"
		refused = "-" + string(errNoDebugger) + "\r\n"
		aborted = "-" + string(errExecAbort) + "\r\n"
		ok      = "+OK\r\n"
		queued  = "+QUEUED\r\n"
		first   = ":1\r\n" // the reply to the script write, if it has not run before
	)
	sha := fmt.Sprintf("%x", sha1.Sum([]byte(read)))

	for requests, want := range map[string]string{
		"SCRIPT DEBUG YES; " + write:                      noDebug + refused,
		"script debug sync; " + write:                     noDebug + refused,
		"SCRIPT DEBUG YES; EVAL_RO " + read + " 0":        noDebug + refused,
		"SCRIPT DEBUG YES; EVALSHA " + sha + " 0":         noDebug + refused,
		"SCRIPT DEBUG YES; EVALSHA_RO " + sha + " 0":      noDebug + refused,
		"SCRIPT DEBUG YES; GET n; SCRIPT FLUSH; " + write: noDebug + "$-1\r\n" + ok + refused,
		"SCRIPT DEBUG YES; MULTI; " + write + "; EXEC":    noDebug + ok + refused + aborted,
		"MULTI; SCRIPT DEBUG YES; " + write + "; EXEC":    ok + queued + refused + aborted,
		"MULTI; SCRIPT DEBUG YES; EXEC; " + write:         ok + queued + "*1\r\n" + noDebug + refused,
		"SCRIPT DEBUG YES; SCRIPT DEBUG NO":               noDebug + ok,
		"SCRIPT DEBUG maybe":                              "-ERR Use SCRIPT DEBUG YES/SYNC/NO\r\n",
		"SCRIPT DEBUG YES; SCRIPT DEBUG maybe; " + write:  noDebug + "-ERR Use SCRIPT DEBUG YES/SYNC/NO\r\n" + refused,
		"SCRIPT DEBUG YES; FCALL unknown 0; " + write:     noDebug + "-ERR Function not found\r\n" + refused,
	} {
		for place, shard := range map[string]uint32{"own shard": 1, "other shard": 2} {
			t.Run(place+": "+requests, func(t *testing.T) {
				s := newShardPair(t)
				s.setPlacement(0, shard)
				s.apply(s.local, (*engine.BatchWriter).Sync) // This entry raises the feature level.
				c := s.local.dial()
				s.expect(c, ":7\r\n", "EVAL "+read+" 0")

				s.expect(c, want, strings.Split(requests, "; ")...)
				s.expect(c, first, write)
			})
		}
	}
}

func TestScriptDebugAffectsOnlyItsConnection(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.do("SCRIPT", "DEBUG", "YES")
	h.dial().expect(":7\r\n", "EVAL", "return 7", "0")

	c.expect("+RESET\r\n", "RESET")
	c.expect(":7\r\n", "EVAL", "return 7", "0")
}

// redis-cli ignores any error from SCRIPT DEBUG, including LOADING, and sends the script anyway. That script must not
// run.
func TestScriptAfterScriptDebugAtALoadingNodeIsRefused(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	h.srv.SetLoading(true)
	if got := c.do("SCRIPT", "DEBUG", "YES"); !strings.HasPrefix(got, "-LOADING") {
		t.Fatalf("SCRIPT DEBUG at a loading node: %q", got)
	}

	h.srv.SetLoading(false)
	c.expect("-"+string(errNoDebugger)+"\r\n", "EVAL", "return 7", "0")
}
