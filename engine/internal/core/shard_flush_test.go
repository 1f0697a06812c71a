package core

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// senderShard is a shard at a fixed feature level. It has one key, and has handed database 3 to another shard in move
// 7.
type senderShard struct {
	*node
	level int
}

func newSenderShard(t *testing.T, level int) senderShard {
	s := senderShard{newNode(t), level}
	s.batch.Command(0, args("SET a 0"))
	s.batch.Command(3, args("SET a 3"))
	s.batch.Leave(7, 3)
	s.expect("+OK\r\n+OK\r\n+OK")
	return s
}

// expect applies the open batch, and checks the beginning of the replies.
func (s senderShard) expect(want string) {
	s.t.Helper()
	s.reply.out = s.reply.out[:0]
	s.batch.SetLevel(s.level)
	s.apply()
	if got := string(s.reply.out); !strings.HasPrefix(got, want) {
		s.t.Errorf("level %d: got %q, want %q", s.level, got, want)
	}
}

// addOnce adds a command inside ONCE to the batch, always with the same session and number.
func (s senderShard) addOnce(line string) {
	session := appendSession(nil, newSessionID(testStartMs*1000, 1), "default")
	s.batch.Command(0, OnceArgs(args("ONCE "+string(session)+" 1 "+line), "default", 2))
}

func TestFlushallInAScriptOrTransactionNeedsAllData(t *testing.T) {
	const script = "EVAL return(redis.call('flushall')) 0"
	for _, test := range []struct {
		level       int
		reply, keys string
	}{{feature.WholeFlushall - 1, "+OK", ":0"}, {feature.WholeFlushall, crossShardReply, ":1"}} {
		s := newSenderShard(t, test.level)
		s.batch.Forget(7, 3)
		s.expect("+OK")

		s.batch.Exec(0, nil, []Queued{{0, args("FLUSHALL")}})
		s.expect("*1\r\n" + test.reply)
		s.batch.Command(0, args(script))
		s.expect(test.reply)
		s.addOnce(script)
		s.expect(test.reply)
		s.wantInDB(0, "DBSIZE", test.keys)

		s.batch.Take(8, 3)
		s.batch.Command(0, args(script))
		s.expect("+OK\r\n+OK")
	}
}

func TestFlushInsideOnceRunsAfterAHandover(t *testing.T) {
	for _, test := range []struct {
		level               int
		during, after, keys string
	}{
		{feature.WholeFlushall - 1, crossShardReply, crossShardReply, ":1"},
		{feature.WholeFlushall, unownedReply, "+OK", ":0"},
	} {
		s := newSenderShard(t, test.level)
		s.addOnce("FLUSHALL")
		s.expect(test.during)

		s.batch.Forget(7, 3)
		s.addOnce("FLUSHALL")
		s.expect("+OK\r\n" + test.after)
		s.wantInDB(0, "DBSIZE", test.keys)
	}
}
