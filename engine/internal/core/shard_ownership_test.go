package core

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

// doInDB runs a command in the database db, and returns the reply as one line.
func (n *node) doInDB(db int, line string) string {
	n.t.Helper()
	n.reply.out = n.reply.out[:0]
	a := args(line)
	if cmd, _ := n.e.Resolve(a); cmd.Flags.Logged() {
		n.batch.Command(db, a)
		n.apply()
	} else {
		n.e.View(db, cmd, a, n.nowMs, &n.reply, 0)
	}
	return strings.TrimSuffix(strings.ReplaceAll(string(n.reply.out), "\r\n", " "), " ")
}

func (n *node) wantInDB(db int, line, reply string) {
	n.t.Helper()
	if got := n.doInDB(db, line); got != reply {
		n.t.Errorf("%s in database %d\n got %s\nwant %s", line, db, got, reply)
	}
}

// exec runs a transaction with the given watched keys, and returns the reply as one line.
func (n *node) exec(watches []Watch, queued ...Queued) string {
	n.t.Helper()
	n.reply.out = n.reply.out[:0]
	n.batch.Exec(0, watches, queued)
	n.apply()
	return strings.TrimSuffix(strings.ReplaceAll(string(n.reply.out), "\r\n", " "), " ")
}

// handOverDB hands a database over to another shard in the move with the given number, and returns the reply.
func (n *node) handOverDB(number uint64, db int) string {
	n.t.Helper()
	n.reply.out = n.reply.out[:0]
	n.batch.Leave(number, db)
	n.apply()
	return strings.TrimSpace(string(n.reply.out))
}

const unownedReply, crossShardReply = "-" + string(ErrElsewhere), "-" + string(errCrossShard)

// A command that needs a database of another shard has no effect, whether it comes alone, in a transaction or in a
// script. Commands on other databases keep working.
func TestCommandsOnUnownedDatabaseHaveNoEffect(t *testing.T) {
	n := newNode(t)
	n.wantInDB(0, "SET a 0", "+OK")
	n.wantInDB(3, "SET a 3", "+OK")
	n.wantInDB(3, "PEXPIREAT a 1700000000500", ":1")
	if got := n.handOverDB(7, 3); got != "+OK" || n.e.IsHere(3) || !n.e.IsHere(0) || n.e.LastMove(3) != 7 {
		t.Fatalf("%s, here %v, last move %d", got, n.e.IsHere(3), n.e.LastMove(3))
	}
	eval := func(db int, script string) string {
		n.reply.out = n.reply.out[:0]
		n.batch.Command(db, [][]byte{[]byte("EVAL"), []byte(script), []byte("0")})
		n.apply()
		return strings.TrimSpace(string(n.reply.out))
	}
	for _, line := range []string{"GET a", "SET a 4", "DEL a", "DBSIZE", "KEYS *", "FLUSHDB", "BLPOP l 0", "MOVE a 0",
		"SWAPDB 0 1"} {
		n.wantInDB(3, line, unownedReply)
	}
	for _, line := range []string{"MOVE a 3", "COPY a b DB 3", "SWAPDB 0 3", "SWAPDB 3 1"} {
		n.wantInDB(0, line, crossShardReply)
	}
	if got := eval(3, "return 1"); got != unownedReply {
		t.Errorf("a script: %s", got)
	}
	if got := eval(0, "return redis.call('select', 3)"); !strings.HasPrefix(got, crossShardReply) {
		t.Errorf("SELECT in a script: %s", got)
	}
	n.wantInDB(3, "SCRIPT FLUSH", "+OK")
	for _, c := range []struct {
		want    string
		watches []Watch
		queued  []Queued
	}{
		{unownedReply, nil, []Queued{{3, args("GET a")}, {3, args("SET a 1")}}},
		{crossShardReply, nil, []Queued{{0, args("SET a 1")}, {3, args("SET a 1")}}},
		{crossShardReply, []Watch{{0, []byte("a"), n.e.Applied()}}, []Queued{{3, args("SET a 1")}}},
		{"*-1", []Watch{{3, []byte("a"), n.e.Applied()}}, []Queued{{0, args("SET a 1")}}},
		{"*1 $1 0", []Watch{{0, []byte("a"), n.e.Applied()}}, []Queued{{0, args("GET a")}}},
	} {
		if got := n.exec(c.watches, c.queued...); got != c.want {
			t.Errorf("a transaction of %d commands and %d watches: %s, want %s", len(c.queued), len(c.watches), got,
				c.want)
		}
	}
	if s := n.e.Stats(); len(s.DBs) != 1 || s.DBs[0].DB != 0 {
		t.Errorf("INFO keyspace: %+v", s.DBs)
	}
	n.nowMs += 1000
	n.wantInDB(0, "FLUSHALL", unownedReply) // Database 3 may still be in transit, so no shard could flush it.
	if got := n.exec(nil, Queued{0, args("SET b 1")}, Queued{0, args("FLUSHALL")}); got != "*2 +OK "+crossShardReply {
		t.Errorf("FLUSHALL in a transaction: %s", got)
	}
	n.wantInDB(0, "FLUSHDB", "+OK")
	if _, due := n.e.Deadline(); due || n.e.data.dbs[3].len() != 1 {
		t.Errorf("the copy that has left has %d keys, and a deadline: %v", n.e.data.dbs[3].len(), due)
	}
	n.batch.Forget(7, 3)
	n.apply()
	n.wantInDB(0, "FLUSHALL", "+OK")
}

// A shard gives up a database only once per move. Repeated or late steps of the move have no effect.
func TestMoveStepsAreIdempotent(t *testing.T) {
	n := newNode(t)
	n.wantInDB(3, "SET a 3", "+OK")
	forget := func(number uint64) string {
		n.reply.out = n.reply.out[:0]
		n.batch.Forget(number, 3)
		n.apply()
		return strings.TrimSpace(string(n.reply.out))
	}
	refused := "-" + string(errStaleMove)
	for i, c := range []struct {
		got, want string
		keys      int
	}{
		{forget(7), refused, 1}, {n.handOverDB(7, 3), "+OK", 1}, {n.handOverDB(7, 3), "+OK", 1},
		{n.handOverDB(8, 3), refused, 1},
		{n.handOverDB(6, 3), refused, 1},
		{forget(6), refused, 1}, {forget(7), "+OK", 0}, {forget(7), "+OK", 0}, {n.handOverDB(7, 3), "+OK", 0},
		{n.handOverDB(9, 99), refused, 0},
	} {
		if c.got != c.want {
			t.Errorf("step %d: %s, want %s", i, c.got, c.want)
		}
	}
	if got := n.e.data.dbs[3].len(); got != 0 {
		t.Errorf("%d keys are left", got)
	}
}

// Calls that are blocked in a database end when it moves, so that their clients can retry at the new shard. Calls in
// other databases stay blocked.
func TestMoveEndsBlockedCallsOnlyInMovedDatabase(t *testing.T) {
	n := newNode(t)
	for _, db := range []int{3, 0, 3} {
		n.batch.Command(db, args("BLPOP l 0"))
	}
	n.apply()
	sink := &unblockSink{replies: map[uint64]*wireReply{}}
	n.batch.Leave(1, 3)
	if err := n.e.Apply(Entry{Index: n.e.Applied() + 1, Term: 1, UnixMs: n.nowMs, Data: n.batch.Bytes()},
		sink); err != nil {
		t.Fatal(err)
	}
	for id, r := range sink.replies {
		if got := strings.TrimSpace(string(r.out)); got != unownedReply {
			t.Errorf("call %d: %s", id, got)
		}
	}
	if !slices.Equal(sink.order, []uint64{1, 3}) || !n.e.IsBlocked(2) {
		t.Errorf("the calls %v have ended; call 2 is blocked: %v", sink.order, n.e.IsBlocked(2))
	}
}

// unblockSink is a sink that keeps the replies to blocked calls.
type unblockSink struct {
	noClients
	order   []uint64
	replies map[uint64]*wireReply
}

func (s *unblockSink) Unblock(id uint64) Reply {
	s.order, s.replies[id] = append(s.order, id), &wireReply{proto: 2}
	return s.replies[id]
}

// A new shard owns no database. A snapshot records which databases the shard owns, and an older snapshot without that
// record means that the shard owns all of them.
func TestSnapshotsRecordDatabaseOwnership(t *testing.T) {
	empty := New(Options{NoDatabases: true})
	for db := range 16 {
		if empty.IsHere(db) {
			t.Errorf("database %d is on a shard that has just begun", db)
		}
	}
	n := newNode(t)
	all := snapshotBytes(t, n.e)
	n.handOverDB(5, 2)
	for _, e := range []*Engine{empty, n.e} {
		data := snapshotBytes(t, e)
		again := mustRestore(t, data)
		if again.data.ownership.unowned != e.data.ownership.unowned ||
			!slices.Equal(again.data.ownership.lastMoves, e.data.ownership.lastMoves) ||
			!bytes.Equal(data, snapshotBytes(t, again)) {
			t.Errorf("restored: %+v, not %+v", again.data.ownership, e.data.ownership)
		}
	}
	old, err := Restore(Options{NoDatabases: true}, bytes.NewReader(all))
	if err != nil || !old.IsHere(0) || !old.IsHere(15) {
		t.Errorf("a snapshot without ownership: %v, %+v", err, old.data.ownership)
	}
}
