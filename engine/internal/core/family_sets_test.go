package core

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/value"
)

// membersModel is the reference model for sets with expiring members. It stores each member's expiry time, or 0 for
// none.
type membersModel struct {
	sets  map[string]map[string]int64
	nowMs int64
}

func (m *membersModel) expire() {
	for key, s := range m.sets {
		maps.DeleteFunc(s, func(_ string, ms int64) bool { return ms != 0 && ms <= m.nowMs })
		if len(s) == 0 {
			delete(m.sets, key)
		}
	}
}

func (m *membersModel) put(key, member string, ms int64) {
	if m.sets[key] == nil {
		m.sets[key] = map[string]int64{}
	}
	m.sets[key][member] = ms
}

// storedMembers returns the members, with their expiry times, that a command such as SUNIONSTORE stores for two sets.
func storedMembers(command string, first, second map[string]int64) map[string]int64 {
	result := map[string]int64{}
	if command == "SUNIONSTORE" {
		maps.Copy(result, second)
	}
	for member, ms := range first {
		otherMs, isCommon := second[member]
		switch {
		case command == "SUNIONSTORE", command == "SDIFFSTORE" && !isCommon:
			result[member] = max(ms, otherMs)
		case command == "SINTERSTORE" && isCommon:
			result[member] = cmp.Or(min(ms, otherMs), ms, otherMs)
		}
	}
	return result
}

// step runs a random command on the model, and returns the command and its expected reply. The sets are small or large,
// and have integer or string members.
func (m *membersModel) step(r *rand.Rand) (line, reply string) {
	n := r.IntN(4)
	key, other := fmt.Sprint("s", n), fmt.Sprint("s", (n+1)%4)
	member := []string{"m", "", "m", ""}[n] + strconv.Itoa(r.IntN([]int{20, 20, 3000, 700}[n]))
	ttl, s := int64(1+r.IntN(5000)*r.IntN(5)), m.sets[key]
	ms, has := s[member]
	is := map[bool]string{true: ":1", false: ":0"}
	switch kind := r.IntN(400); {
	case kind == 0 && s != nil:
		m.sets[other] = maps.Clone(s)
		return fmt.Sprintf("COPY %s %s REPLACE", key, other), ":1"
	case kind <= 4:
		command := []string{"SUNIONSTORE", "SUNIONSTORE", "SINTERSTORE", "SDIFFSTORE"}[r.IntN(4)]
		to, second := fmt.Sprint("s", r.IntN(4)), fmt.Sprint("s", r.IntN(4))
		m.sets[to] = storedMembers(command, s, m.sets[second])
		return fmt.Sprintf("%s %s %s %s", command, to, key, second), fmt.Sprint(":", len(m.sets[to]))
	case kind < 80:
		m.put(key, member, ms)
		return fmt.Sprintf("SADD %s %s", key, member), is[!has]
	case kind < 160:
		hasChanged := ms != m.nowMs+ttl
		m.put(key, member, m.nowMs+ttl)
		return fmt.Sprintf("SADDEX %s PX %d MEMBERS 1 %s", key, ttl, member), is[hasChanged]
	case kind < 180:
		delete(s, member)
		return fmt.Sprintf("SREM %s %s", key, member), is[has]
	case kind < 200:
		delete(s, member)
		if has {
			m.put(other, member, ms)
		}
		return fmt.Sprintf("SMOVE %s %s %s", key, other, member), is[has]
	case kind < 220:
		return "SCARD " + key, fmt.Sprint(":", len(s))
	case kind < 250:
		return fmt.Sprintf("SISMEMBER %s %s", key, member), is[has]
	case !has:
		return fmt.Sprintf("SPEXPIRE %s %d MEMBERS 1 %s", key, ttl, member), "*1 :-2"
	case kind < 320:
		s[member] = m.nowMs + ttl
		return fmt.Sprintf("SPEXPIRE %s %d MEMBERS 1 %s", key, ttl, member), "*1 :1"
	case ms == 0:
		return fmt.Sprintf("SPTTL %s MEMBERS 1 %s", key, member), "*1 :-1"
	case kind < 340:
		s[member] = 0
		return fmt.Sprintf("SPERSIST %s MEMBERS 1 %s", key, member), "*1 :1"
	}
	return fmt.Sprintf("SPTTL %s MEMBERS 1 %s", key, member), fmt.Sprint("*1 :", ms-m.nowMs)
}

// Random commands run on a model and on two engines, one of which is restored from snapshots in between. Other
// snapshots stay open during the writes, and the sets pass through DUMP and RESTORE.
func TestSetMemberExpiryMatchesModel(t *testing.T) {
	t.Parallel()
	r, n := testRand(t), newNode(t)
	other := New(Options{HashSeed: [4]uint64{1, 2, 3, 4}})
	m := &membersModel{sets: map[string]map[string]int64{}}
	n.do(args("DEL s0")) // The first batch raises the feature level, which enables the newer commands.
	var held *Snapshot
	var heldBytes []byte
	for i := range tier.Size(tier.Sample(3000, 10_000), 50_000, 1_000_000) {
		n.nowMs += int64(r.IntN(3))
		m.nowMs = n.nowMs
		n.apply()
		m.expire()
		line, want := m.step(r)
		if got := strings.TrimSuffix(strings.ReplaceAll(n.do(args(line)), "\r\n", " "), " "); got != want {
			t.Fatalf("command %d: %s\n got %s\nwant %s", i, line, got, want)
		}
		key := []byte(fmt.Sprint("s", r.IntN(4)))
		if rec, found := n.e.data.spaceForWrite(0).Get(key); found && i%300 == 0 {
			n.do([][]byte{[]byte("RESTORE"), key, []byte("0"), payloadForReplicas(rec), []byte("REPLACE")})
			if got := string(n.reply.out); got != "+OK\r\n" {
				t.Fatalf("command %d: RESTORE: %q", i, got)
			}
		}
		for _, entry := range n.log {
			if err := other.Apply(entry, oneReply{Discard}); err != nil {
				t.Fatal(err)
			}
		}
		n.log = n.log[:0]
		if i%1000 != 999 {
			continue
		}
		if held != nil {
			var b bytes.Buffer
			if _, err := held.WriteTo(&b); err != nil || !bytes.Equal(b.Bytes(), heldBytes) {
				t.Fatalf("command %d: a snapshot has changed: %v", i, err)
			}
			held.Release()
		}
		held, heldBytes = n.e.Snapshot(), snapshotBytes(t, n.e)
		other = mustRestore(t, snapshotBytes(t, other))
		if !bytes.Equal(snapshotBytes(t, other), heldBytes) || other.MemoryUsed() != n.e.MemoryUsed() {
			t.Fatalf("command %d: the engines differ", i)
		}
	}
	held.Release()
}

// More set members expire at once than the entries can remove. Reads and writes must treat the remaining members as
// absent.
func TestExpiredSetMembersAreHiddenUntilRemoved(t *testing.T) {
	n := newNode(t)
	const many = 2*expiredPerEntryMax + 500
	add := args(fmt.Sprint("SADDEX big PX 1000 MEMBERS ", many))
	for i := range many {
		add = append(add, fmt.Append(nil, "m", i))
	}
	n.batch.Command(0, add)
	n.batch.Command(0, args("SADD big a b c d e f"))
	for _, key := range []string{"s", "t", "u", "v", "w"} {
		n.batch.Command(0, args("SADD "+key+" 1 b"))
		n.batch.Command(0, args("SPEXPIRE "+key+" 1001 MEMBERS 1 1"))
	}
	n.apply()
	before := n.e.Applied()
	n.nowMs += 1001
	n.apply()
	if n.e.Unchanged([]Watch{{Key: []byte("s"), Index: before}}) {
		t.Error("a member has expired, but WATCH misses it")
	}
	n.want("SCARD big", ":6")
	n.want("SMEMBERS s", "*1 $1 b")
	n.want("SMISMEMBER s 1 b", "*2 :0 :1")
	n.want("SRANDMEMBER s -3", "*3 $1 b $1 b $1 b")
	n.want("SRANDMEMBER s 3", "*1 $1 b")
	n.want("SSCAN s 0", "*2 $1 0 *1 $1 b")
	n.want("STTL s MEMBERS 1 1", "*1 :-2")
	n.want("SORT_RO s ALPHA", "*1 $1 b")
	n.want("SINTER s t", "*1 $1 b")
	n.want("SUNIONCARD 2 s big", ":6")
	n.want("ZUNION 1 s", "*1 $1 b")
	for _, line := range []string{"SRANDMEMBER big", "SRANDMEMBER big 1", "SSCAN big 0 COUNT 5000"} {
		if got := n.do(args(line)); strings.Contains(got, "m") {
			t.Errorf("%s: %.60q", line, got)
		}
	}
	for _, line := range []string{"SADD s 1", "SREM t 1", "SPOP u 5", "SMOVE v x 1", "SPERSIST w MEMBERS 1 1"} {
		n.batch.Command(0, args(line))
	}
	n.reply.out = nil
	n.apply()
	if got := strings.ReplaceAll(string(n.reply.out), "\r\n", " "); got != ":1 :0 *1 $1 b :0 *1 :-2 " {
		t.Errorf("writes: %s", got)
	}
	n.want("STTL s MEMBERS 1 1", "*1 :-1")
	if at, ok := n.e.Deadline(); !ok || at > n.nowMs {
		t.Fatalf("Deadline = %d %v: the test has no members left to hide", at, ok)
	}
	for _, ok := n.e.Deadline(); ok; _, ok = n.e.Deadline() {
		n.apply()
	}
	if got := n.e.Stats().ExpiredFields; got != many+5 {
		t.Errorf("%d members have expired", got)
	}
}

func TestSetMemberExpiryEmitsEvents(t *testing.T) {
	n := newNode(t)
	n.do(args("DEL s"))
	var got eventLog
	n.e.Listen(&got)
	for _, test := range []struct{ line, want string }{
		{"SADDEX s EX 10 MEMBERS 3 a b c", "sadd s,sexpire s"},
		{"SADDEX s MNX MEMBERS 1 a", ""},
		{"SADDEX s MEMBERS 1 d", "sadd s"},
		{"SEXPIRE s 10 NX MEMBERS 2 a x", ""},
		{"SPERSIST s MEMBERS 2 a x", "spersist s"},
		{"SPERSIST s MEMBERS 2 a x", ""},
		{"SMOVE s t b", "srem s,sadd t,sexpire t"},
		{"SADD s b", "sadd s"},
		{"SMOVE s t b", "srem s,spersist t"},
		{"SEXPIRE t 0 MEMBERS 1 b", "srem t,del t"},
		{"SADDEX s PXAT 1 MEMBERS 2 a d", "srem s"},
		{"SADDEX t PXAT 1 MEMBERS 1 a", ""},
		{"SADDEX s PX 5 MEMBERS 1 a", "sadd s,sexpire s"},
		{"", "sexpired s"}, // An empty command lets time pass.
		{"", "sexpired s,del s"},
	} {
		got = nil
		if test.line != "" {
			n.do(args(test.line))
		} else {
			n.nowMs, _ = n.e.Deadline()
			n.apply()
		}
		if have := strings.ReplaceAll(strings.Join(got, ","), "0 ", ""); have != test.want {
			t.Errorf("%s: events %q, want %q", test.line, have, test.want)
		}
	}
}

// A set with expiring members needs the RDB format of Redis 8.12, and cannot be written to a file for Valkey. A set
// without expiry times has neither restriction.
func TestSetMemberDeadlinesNeedNewerRDBFormat(t *testing.T) {
	n := newNode(t)
	n.do(args("SADD s a"))
	n.do(args("SADDEX s PXAT 9000000000000 MEMBERS 1 b"))
	write := func(valkey bool) ([]byte, error) {
		s := n.e.Snapshot()
		defer s.Release()
		var file bytes.Buffer
		_, err := s.WriteRDB(&file, valkey)
		return file.Bytes(), err
	}
	data, err := write(false)
	if err != nil || !bytes.HasPrefix(data, []byte("REDIS0017")) {
		t.Fatalf("%.9q, %v", data, err)
	}
	f, err := value.NewRDBFile(data)
	if err != nil {
		t.Fatal(err)
	}
	loaded := newNode(t)
	all := func(*value.RDBRecord) (bool, error) { return true, nil }
	if err := loaded.e.LoadRDB(f, 1, func(do func()) { go do() }, all); err != nil {
		t.Fatal(err)
	}
	loaded.want("SPEXPIRETIME s MEMBERS 2 a b", "*2 :-1 :9000000000000")
	if _, err := write(true); err == nil || !strings.Contains(err.Error(), `set "s" have expiry times`) {
		t.Errorf("for Valkey: %v", err)
	}
	n.do(args("SPERSIST s MEMBERS 1 b"))
	if data, err := write(true); err != nil || !bytes.HasPrefix(data, []byte("REDIS0010")) {
		t.Errorf("without deadlines: %.9q, %v", data, err)
	}
}

func TestRestoreRejectsMemberTTLsAtLevel3(t *testing.T) {
	i := slices.IndexFunc(legacyPayloads(), func(f legacyPayload) bool { return f.name == "set with deadlines" })
	got := newNode(t).atLevel(3, "RESTORE", "k", "0", string(legacyPayloads()[i].payload))
	if got != "-ERR Bad data format: there are no sets whose members expire here\r\n" {
		t.Errorf("RESTORE: %q", got)
	}
}

func TestKilledScriptRestoresSetMembersAndDeadlines(t *testing.T) {
	n := newNode(t)
	n.e.OnLong(0, func(LongScript, bool) Verdict { return Kill })
	n.do(args("SADD plain a"))
	n.do(args("SADDEX s PX 1000 MEMBERS 2 a b"))
	n.do([][]byte{[]byte("EVAL"), []byte(`
		redis.call('SPEXPIRE', 'plain', 10, 'MEMBERS', 1, 'a')
		redis.call('SPERSIST', 's', 'MEMBERS', 1, 'a')
		redis.call('SPEXPIRE', 's', 20, 'MEMBERS', 1, 'b')
		while true do end`), []byte("0")})
	n.want("SPTTL plain MEMBERS 1 a", "*1 :-1")
	n.want("SPTTL s MEMBERS 2 a b", "*2 :1000 :1000")
	if at, _ := n.e.Deadline(); at != n.nowMs+1000 {
		t.Errorf("Deadline = %d, want %d", at, n.nowMs+1000)
	}
}
