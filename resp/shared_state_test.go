package resp

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/balance"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// stubShards is a stub topology in which each shard has one node.
type stubShards struct {
	nodes []*harness
	moves []balance.Move
	lost  []uint32

	followers []nodestatus.Member // additional members of the last shard
}

// setPlacement records in the placement of every node that a database is on the given shard.
func (s *stubShards) setPlacement(db int, shard uint32) {
	for _, h := range s.nodes {
		h.rep.placement.Of[db] = shard
	}
}

func (s *stubShards) Lost() []uint32 { return s.lost }

func (s *stubShards) Moves() []balance.Move { return s.moves }

func (s *stubShards) Move(db int, to uint32, done func(error)) {
	if to > uint32(len(s.nodes)) {
		done(errors.New("no such shard"))
		return
	}
	s.moves = append(s.moves, balance.Move{DB: db, From: max(s.nodes[0].rep.placement.Of[db], 1), To: to})
	done(nil)
}

func (s *stubShards) Partition(done func(error)) {
	for _, h := range s.nodes {
		h.rep.placement.Partitioned = true
	}
	done(nil)
}

func (s *stubShards) All() (list []Shard) {
	for i := range s.nodes {
		list = append(list, Shard{Number: uint32(i + 1), Voters: 1, Members: []nodestatus.Member{{Number: uint64(i + 1),
			Host: "fox" + strconv.Itoa(i+1), Port: 6379, Active: true, Serves: true}}})
	}
	last := &list[len(list)-1]
	last.Members = append(last.Members, s.followers...)
	return list
}

// newShardedNodes returns n shards with one node each. Messages between the nodes arrive when the test calls deliver.
func newShardedNodes(t *testing.T, n int) *linkedNodes {
	l := newLinkedNodes(t, n)
	shards := &stubShards{nodes: l.nodes}
	for i, h := range l.nodes {
		h.srv.topology.shards = shards
		h.rep.placement = &Placement{Own: uint32(i + 1), Shards: true}
		for db := range h.rep.placement.Of {
			h.rep.placement.Of[db] = uint32(i + 1) // Each node owns every database, so nothing is forwarded.
		}
		h.turn()
		h.rep.status.Level = engine.Level
		h.srv.SetLoading(true)
		h.srv.SetLoading(false)
		h.srv.Reached()
	}
	return l
}

// settle advances the clock of every node by d in ten steps, and delivers all messages after each step.
func (l *linkedNodes) settle(d time.Duration) {
	for range 10 {
		for _, h := range l.nodes {
			h.now.Mono += d / 10
		}
		l.deliver()
	}
}

// A change of users is acknowledged only when every shard has applied it, so a deleted user can no longer log in at any
// shard.
func TestSharedChangeIsAcknowledgedAfterAllShardsApply(t *testing.T) {
	l := newShardedNodes(t, 3)
	first, other := l.nodes[0].dial(), l.nodes[2].dial()
	other.expect("-"+string(errLoading)+"\r\n", "GET", "x") // This shard has not received the users yet.
	l.settle(time.Second)
	other.expect("$-1\r\n", "GET", "x")

	for _, test := range []struct{ command, want, at3, sees string }{
		{"ACL SETUSER alice on >p ~* +@all", "+OK\r\n", "AUTH alice p", "+OK\r\n"},
		{"SCRIPT LOAD return{1}", "$40\r\n", "SCRIPT EXISTS " + shaOf(t, "return{1}"), "*1\r\n:1\r\n"},
		{"CONFIG SET notify-keyspace-events KEA", "+OK\r\n", "CONFIG GET notify-keyspace-events",
			"*2\r\n$22\r\nnotify-keyspace-events\r\n$3\r\nAKE\r\n"},
		{"SCRIPT FLUSH", "+OK\r\n", "SCRIPT EXISTS " + shaOf(t, "return{1}"), "*1\r\n:0\r\n"},
		{"FUNCTION DELETE none", "-ERR Library not found\r\n", "FUNCTION LIST", "*0\r\n"},
		{"ACL DELUSER alice", ":1\r\n", "PING", "closed"},
	} {
		got := first.do(strings.Fields(test.command)...)
		if test.want[0] != '-' {
			if got != "" {
				t.Errorf("%s: %q, before the others have it", test.command, got)
			}
			l.settle(time.Second)
			got = first.takeOutput()
		}
		if !strings.HasPrefix(got, test.want) {
			t.Errorf("%s: %q, want %q", test.command, got, test.want)
		}
		if test.sees == "closed" {
			if !other.sock.closed {
				t.Errorf("%s: the user's connection to another shard is open", test.command)
			}
			continue
		}
		if got := other.do(strings.Fields(test.at3)...); got != test.sees {
			t.Errorf("after %s, %s on another shard: %q, want %q", test.command, test.at3, got, test.sees)
		}
	}
}

func shaOf(t *testing.T, script string) string {
	return strings.TrimSpace(strings.TrimPrefix(newHarness(t).dial().do("SCRIPT", "LOAD", script), "$40\r\n"))
}

// If a shard is unreachable, a change of users gets UNCERTAIN, and the error names that shard. The shard receives the
// change later.
func TestSharedChangeReportsUnreachableShards(t *testing.T) {
	l := newShardedNodes(t, 3)
	l.settle(time.Second)
	first, other := l.nodes[0].dial(), l.nodes[1].dial()
	send := l.nodes[1].srv.peers.sendTo
	l.nodes[1].srv.peers.sendTo = func(uint64, []byte) bool { return false }
	first.do("ACL", "SETUSER", "bob", "on", ">p")
	l.settle(time.Second)
	if got := first.takeOutput(); got != "" {
		t.Errorf("%q, though a shard lacks the change", got)
	}
	l.settle(2 * time.Second)
	if got := first.takeOutput(); !strings.HasPrefix(got, "-UNCERTAIN ") || !strings.Contains(got, "shard 2 ") {
		t.Errorf("%q", got)
	}
	other.expect("-"+string(errWrongPass)+"\r\n", "AUTH", "bob", "p")
	// The first node has no reason to announce its version again, because its own messages always arrived. The second
	// node must catch up by itself.
	l.nodes[1].srv.peers.sendTo = send
	l.settle(time.Second)
	other.expect("+OK\r\n", "AUTH", "bob", "p")
}

// A shard with outdated users would delete an arriving change stream whose creator has just been granted the keys.
func TestChangeStreamIsHandedOverOnlyToAShardWithCurrentUsers(t *testing.T) {
	l := newShardedNodes(t, 2)
	l.settle(time.Second)
	source, receiver := l.nodes[0], l.nodes[1]
	source.srv.topology.shards.(*stubShards).moves = []balance.Move{{DB: 0, From: 1, To: 2}, {DB: 1, From: 1, To: 2}}
	isKeptAfterRequest := func(db int) bool {
		sock := newSocket()
		node := &testConn{Conn: source.srv.AcceptFar(sock, []byte(`{"proto":2}`)), h: source, sock: sock}
		node.expect("+OK\r\n", "REPLCONF", "database", strconv.Itoa(db), "leave", "1")
		l.settle(time.Second)
		return source.srv.engine().IsHere(db)
	}

	send := receiver.srv.peers.sendTo
	receiver.srv.peers.sendTo = func(uint64, []byte) bool { return false }
	source.dial().do("ACL", "SETUSER", "shop", "on", ">p", "~*", "+@all")
	source.dial().do("FOXTAIL", "CHANGES", "changes", "MATCH", "pay:*")
	if !isKeptAfterRequest(0) {
		t.Error("the change stream was handed over to a shard that lacks the grant")
	}
	if isKeptAfterRequest(1) {
		t.Error("a database without a change stream waits for the users")
	}

	receiver.srv.peers.sendTo = send
	l.settle(time.Second)
	if isKeptAfterRequest(0) {
		t.Error("the database stays although the receiving shard has caught up")
	}
}

// A restarted follower accepts logins before it announces that it serves, so a change of users must wait for that
// follower too.
func TestSharedChangeWaitsForARestartedFollower(t *testing.T) {
	l := newShardedNodes(t, 2)
	l.settle(time.Second)
	home := l.nodes[0].srv
	client := l.nodes[0].dial()
	const number = 3
	shards := home.topology.shards.(*stubShards)
	shards.followers = []nodestatus.Member{{Number: number, Active: true}}
	catchUp := func() {
		home.sharedState.announcements[number] = announcedState{shard: 2, version: home.engine().SharedVersion(true)}
	}
	users := 0
	change := func() {
		users++
		client.do("ACL", "SETUSER", fmt.Sprint("user", users))
	}
	expectAfter := func(d time.Duration, want, when string) {
		t.Helper()
		l.settle(d)
		if got := client.takeOutput(); got != want {
			t.Fatalf("%s: %q, want %q", when, got, want)
		}
	}

	change()
	expectAfter(time.Second, "+OK\r\n", "the follower is still loading")

	catchUp()
	change()
	expectAfter(time.Second, "", "the follower accepts logins, and lacks the change")
	catchUp()
	expectAfter(time.Millisecond, "+OK\r\n", "the follower has the change")

	change()
	expectAfter(2*time.Second, "+OK\r\n", "the follower has not begun to serve within failover-hold")
	change()
	expectAfter(time.Second, "+OK\r\n", "the follower has missed the change before, too")

	catchUp()
	shards.followers[0].Serving.Reads = string(causeUnreachable)
	change()
	expectAfter(time.Second, "+OK\r\n", "the follower is frozen")
}

// changesShared decides which commands change the cluster metadata. Sessions forward those commands to the first shard.
func TestChangesSharedSelectsCommandsForFirstShard(t *testing.T) {
	l := newShardedNodes(t, 2)
	l.settle(time.Second)
	s := l.nodes[1].srv
	c := l.nodes[1].dial()
	for line, want := range map[string]bool{
		"ACL SETUSER x": true, "ACL DELUSER x": true, "ACL LIST": false, "REPLICAOF no one": true,
		"FUNCTION LOAD x": true, "FUNCTION LIST": false, "SCRIPT LOAD x": true, "SCRIPT EXISTS x": false,
		"CONFIG SET maxclients 10": false, "CONFIG SET requirepass x": true,
		"CONFIG SET notify-keyspace-events KEA": true, "CONFIG SET notify-keyspace-events KEA maxclients 10": false,
		"CONFIG SET nonsense 1": false, "CONFIG SET requirepass x y": false, "ACL LOAD": false, "SET a b": false,
	} {
		args := [][]byte{}
		for w := range strings.FieldsSeq(line) {
			args = append(args, []byte(w))
		}
		cmd, problem := s.table.resolve(args, nil)
		if problem != "" {
			t.Fatal(line, problem)
		}
		if got := s.topology.changesShared(cmd, args); got != want {
			t.Errorf("%s: %v", line, got)
		}
	}
	l.nodes[0].srv.topology.shards.(*stubShards).setPlacement(3, 2)
	l.nodes[0].dial().expect("-ERR REPLICAOF requires all databases to be on shard 1: "+
		"FOXTAIL SHARDS shows where they are\r\n",
		"REPLICAOF", "host", "1")
	got := c.do("CONFIG", "SET", "notify-keyspace-events", "KEA", "maxclients", "10")
	if !strings.HasPrefix(got, "-ERR some of these directives") {
		t.Errorf("%q", got)
	}
}

// A node that is in the middle of a long entry still learns that the cluster metadata has a newer version, and applies
// that version afterwards.
func TestSharedStateUpdateArrivesDuringLongScript(t *testing.T) {
	l := newShardedNodes(t, 2)
	l.settle(time.Second)
	first, other := l.nodes[0].dial(), l.nodes[1].dial()
	l.nodes[1].srv.gate.Set(flow.Applying, true)
	first.do("ACL", "SETUSER", "bob", "on", ">p")
	l.settle(time.Second)
	l.nodes[1].srv.gate.Set(flow.Applying, false)
	l.settle(300 * time.Millisecond)
	if got := first.takeOutput(); got != "+OK\r\n" {
		t.Errorf("%q", got)
	}
	other.expect("+OK\r\n", "AUTH", "bob", "p")
}

// Messages are lost at random, and nodes are temporarily unreachable. Every change that got OK must be present at all
// nodes, and in the end all nodes must have the same users.
func TestSharedStateConvergesDespiteMessageLoss(t *testing.T) {
	tier.Medium(t)
	seed := rand.Uint64()
	r := rand.New(rand.NewPCG(seed, 1))
	l := newShardedNodes(t, 4)
	l.settle(time.Second)
	ok, late := 0, 0
	for i := range 200 {
		loss := r.IntN(5) * r.IntN(15)
		for _, h := range l.nodes {
			h.srv.peers.sendTo = func(node uint64, data []byte) bool {
				data = bytes.Clone(data)
				if r.IntN(100) >= loss {
					l.inFlight = append(l.inFlight, func() { l.nodes[node-1].srv.Deliver(data) })
				}
				return r.IntN(100) >= loss
			}
		}
		name := strconv.Itoa(r.IntN(5))
		c := l.nodes[0].dial()
		removes := r.IntN(2) == 0
		if removes {
			c.do("ACL", "DELUSER", name)
		} else {
			c.do("ACL", "SETUSER", name, "on", ">"+strconv.Itoa(i))
		}
		reply := ""
		for reply == "" {
			l.settle(50 * time.Millisecond)
			reply = c.takeOutput()
		}
		c.kill()
		if strings.HasPrefix(reply, "-UNCERTAIN") {
			late++
			continue
		}
		ok++
		for j, h := range l.nodes {
			got, want := h.rep.eng.User(name), l.nodes[0].rep.eng.User(name)
			if (got == nil) != removes || got != nil && got.Describe() != want.Describe() {
				t.Fatalf("seed %d, change %d: after %q, shard %d has %v", seed, i, reply, j+1, got)
			}
		}
	}
	if ok < 50 || late == 0 {
		t.Errorf("seed %d: %d changes arrived in time, and %d did not", seed, ok, late)
	}
	for _, h := range l.nodes {
		h.srv.peers.sendTo = func(node uint64, data []byte) bool {
			data = bytes.Clone(data)
			l.inFlight = append(l.inFlight, func() { l.nodes[node-1].srv.Deliver(data) })
			return true
		}
		h.srv.Reached()
	}
	l.settle(time.Second)
	for j, h := range l.nodes {
		got, want := fmt.Sprint(h.srv.authorizer.users.Describe()),
			fmt.Sprint(l.nodes[0].srv.authorizer.users.Describe())
		if got != want {
			t.Errorf("seed %d: shard %d has\n%s, not\n%s", seed, j+1, got, want)
		}
	}
}
