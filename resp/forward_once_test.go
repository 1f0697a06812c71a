package resp

import "testing"

// A script without keys can run on any shard, but only one shard has its stored reply.
func TestScriptWithoutKeysRunsOnceInAPartitionedDatabase(t *testing.T) {
	s, c := newPairWithKey(t)
	s.remote.rep.openSession = s.local.rep.openSession
	line := s.insideOnce(c, "EVAL redis.call('select',5)return(redis.call('incr','n')) 0")
	s.expect(c, ":1\r\n", line)

	retry := s.remote.dial()
	retry.sendLines(line)
	for range 5 {
		s.remote.turn(retry)
		s.remote.now.Mono += forwardBackoffMax
		s.runTurns()
	}
	s.expect(c, "+OK\r\n$1\r\n1\r\n", "SELECT 5", "GET n")
	if n := s.remote.rep.eng.Stats().DBs; len(n) > 0 {
		t.Errorf("the retry has run on the second shard, which now has %+v", n)
	}
	if got := retry.takeOutput(); got != ":1\r\n" {
		t.Errorf("the retry gets %q", got)
	}
}
