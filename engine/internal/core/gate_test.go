package core

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// gateNode is a test node that applies entries at a chosen feature level, and also captures the replies to blocked
// calls.
type gateNode struct {
	*node
	level int
}

func newGateNode(t *testing.T, level int) *gateNode {
	n := &gateNode{newNode(t), level}
	n.setUser("app", "on nopass ~* +@all")
	return n
}

func (n *gateNode) Reply(int) Reply      { return &n.reply }
func (n *gateNode) Done()                {}
func (n *gateNode) Blocked(int, uint64)  { n.reply.Status("blocked") }
func (n *gateNode) Unblock(uint64) Reply { return &n.reply }

// run applies one entry, and returns its replies in one line.
func (n *gateNode) run(add func(b *BatchWriter)) string {
	n.t.Helper()
	var b BatchWriter
	add(&b)
	b.SetLevel(n.level)
	n.reply.out = nil
	if err := n.e.Apply(Entry{Index: n.e.Applied() + 1, Term: 1, UnixMs: n.nowMs, Data: b.Bytes()}, n); err != nil {
		n.t.Fatal(err)
	}
	return strings.Join(strings.Fields(string(n.reply.out)), " ")
}

func (n *gateNode) setUser(name, rules string) string {
	return n.run(func(b *BatchWriter) { b.SetUser(name, nil, strings.Fields(rules)) })
}

func (n *gateNode) permit(name string) *Permit { return n.e.Gate.Permit(n.e.User(name).Identity()) }

// send applies a command that was authorized with the permit p, and returns the reply.
func (n *gateNode) send(p *Permit, db int, line string) string {
	return n.run(func(b *BatchWriter) {
		b.Admit(p)
		b.Command(db, args(line))
	})
}

func (n *gateNode) snapshot() []byte {
	var out bytes.Buffer
	s := n.e.Snapshot()
	defer s.Release()
	if _, err := s.WriteTo(&out); err != nil {
		n.t.Fatal(err)
	}
	return out.Bytes()
}

// restart replaces the engine with one that is restored from its snapshot.
func (n *gateNode) restart() {
	n.t.Helper()
	before := n.snapshot()
	e, err := Restore(n.e.opt, bytes.NewReader(before))
	if err != nil {
		n.t.Fatal(err)
	}
	n.e = e
	if !bytes.Equal(n.snapshot(), before) {
		n.t.Error("the restored engine has another snapshot")
	}
}

func (n *gateNode) expect(what, got, want string) {
	n.t.Helper()
	if !strings.HasPrefix(got, want) {
		n.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

// revocations lists ways in which the user "app" can lose the permission to write the key k in database 1.
var revocations = map[string]func(b *BatchWriter){
	"deleted": func(b *BatchWriter) { b.DelUsers([]string{"app"}) },
	"created again": func(b *BatchWriter) {
		b.DelUsers([]string{"app"})
		b.SetUser("app", nil, strings.Fields("on nopass ~* +@all"))
	},
	"not in the file": func(b *BatchWriter) { b.LoadUsers([]string{"user other on"}) },
	"command":         func(b *BatchWriter) { b.SetUser("app", nil, []string{"-@write"}) },
	"key":             func(b *BatchWriter) { b.SetUser("app", nil, []string{"resetkeys", "~other"}) },
	"database":        func(b *BatchWriter) { b.SetUser("app", nil, []string{"db=0"}) },
}

func TestWriteIsAuthorizedAtApply(t *testing.T) {
	session := string(appendSession(nil, newSessionID(1<<55, 1), "app"))
	command := func(line string) func(*BatchWriter) { return func(b *BatchWriter) { b.Command(1, args(line)) } }
	exec := func(first string) func(*BatchWriter) {
		return func(b *BatchWriter) { b.Exec(1, nil, []Queued{{1, args(first)}, {1, args("SET k 1")}}) }
	}
	for path, write := range map[string]func(*BatchWriter){
		"alone":               command("SET k 1"),
		"script":              command("EVAL return(redis.call('set','k',1)) 0"),
		"once":                command("ONCE " + session + " 1 SET k 1"),
		"transaction":         exec("GET other"),
		"transaction in once": exec("ONCE " + session + " 1"),
	} {
		try := func(name string, level int, change func(*BatchWriter), applied bool) {
			n := newGateNode(t, level)
			p := n.permit("app")
			n.run(change)
			n.restart()
			reply := n.run(func(b *BatchWriter) {
				b.Admit(p)
				write(b)
			})
			isRefusal := strings.Contains(reply, "NOPERM") || strings.Contains(reply, "ACL failure")
			if got := n.send(nil, 1, "EXISTS k"); (got == ":1") != applied || isRefusal == applied {
				t.Errorf("%s, %s, level %d: the reply is %q, and EXISTS replies %s", path, name, level, reply, got)
			}
		}
		for name, change := range revocations {
			try(name, 6, change, false)
			try(name, 5, change, true) // At level 5, the write is not checked again, as in version 0.5.
		}
		try("password", 6, func(b *BatchWriter) { b.SetUser("app", nil, []string{">new", "off", "-del"}) }, true)
		try("in the file", 6, func(b *BatchWriter) { b.LoadUsers([]string{"user app on ~k ~other +@all"}) }, true)
	}
}

// A lagging node, which has seen neither level 6 nor the ACL change, proposes a batch of level 5. The log is already at
// level 6, so the batch must be checked against the new ACL.
func TestLevel5BatchIsACLCheckedAtLevel6(t *testing.T) {
	n := newGateNode(t, 5)
	p := n.permit("app")
	n.level = 6
	n.setUser("app", "-set")
	n.level = 5
	n.expect("SET", n.send(p, 0, "SET k 1"), "-NOPERM User app has no permissions to run the 'set' command")
	n.expect("INCR", n.send(p, 0, "INCR k"), ":1")
}

func TestBatchWithSeveralPermits(t *testing.T) {
	n := newGateNode(t, 6)
	n.setUser("other", "on ~* +@all")
	old, other := n.permit("app"), n.permit("other")
	n.setUser("app", "-incr")
	var refused []string
	n.e.Gate.Observe(func(r Refusal, _ uint64, _ string) { refused = append(refused, r.Object) }, nil)
	got := n.run(func(b *BatchWriter) {
		for _, p := range []*Permit{old, old, other, nil, old, n.permit("other")} {
			b.Admit(p)
			b.Command(0, args("INCR k"))
		}
		// The node adds this operation itself, so the client's permit does not apply to it.
		b.DelUsers([]string{"other"})
		b.Command(0, args("INCR k"))
	})
	no := func(user string) string { return "-" + string(NoPermCommand(user, "incr")) }
	if want := fmt.Sprint(no("app"), " ", no("app"), " :1 :2 ", no("app"), " :3 :1 ", no("other")); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	n.expect("the reported refusals", strings.Join(refused, " "), "incr incr incr incr")
	n.expect("the next batch", n.run(func(b *BatchWriter) { b.Command(0, args("INCR k")) }), ":4")
}

func TestCurrentPermitIsNotCheckedAgain(t *testing.T) {
	n := newGateNode(t, 6)
	n.setUser("app", "-set")
	n.expect("a current permit", n.send(n.permit("app"), 0, "SET k 1"), "+OK")
	n.expect("an outdated permit", n.send(n.permit("app").Outdated(), 0, "SET k 1"), "-NOPERM")
	n.expect("a user outside the log", n.send(NewPermit(newACLUser("file")), 0, "SET k 1"), "-NOPERM")
	n.expect("the configured default user", n.send(NewPermit(DefaultUser()), 0, "SET k 1"), "+OK")
}

func TestSessionCommandIsAuthorizedAtApply(t *testing.T) {
	setUser := NewCommand("acl|setuser", -3, Admin)
	for rules, want := range map[string]string{
		"-@admin": "-NOPERM", "-@slow": "-NOPERM", "-acl": "-NOPERM", "-acl|setuser": "-NOPERM",
		"-acl|deluser": "+OK", "-@fast": "+OK", "resetkeys db=3": "+OK",
	} {
		n := newGateNode(t, 6)
		p := n.permit("app")
		n.setUser("app", rules)
		got := n.run(func(b *BatchWriter) {
			b.Admit(p)
			b.Request(setUser, nil)
			b.SetUser("intruder", nil, []string{"on"})
			b.SetSettings(map[string]string{"hll-sparse-max-bytes": "0"})
		})
		if !strings.HasPrefix(got, want) || !strings.HasSuffix(got, " +OK") ||
			(n.e.User("intruder") != nil) != (want == "+OK") {
			t.Errorf("%s: got %q, want %s and then +OK", rules, got, want)
		}
	}
	for rules, want := range map[string]string{
		"-select +select|1": "*1 +OK", "-select +select|2": "-EXECABORT", "-@fast +set": "-EXECABORT",
		"-@slow +exec +set": "*1 +OK", "-exec": "-EXECABORT",
	} {
		n := newGateNode(t, 6)
		p := n.permit("app")
		n.setUser("app", rules)
		n.expect(rules, n.run(func(b *BatchWriter) {
			b.Admit(p)
			b.Request(sessionCommands["select"].row, args("SELECT 1"))
			b.Exec(0, nil, []Queued{{1, args("SET k 1")}})
		}), want)
	}
}

func TestChangeOfUsersEndsBlockedCalls(t *testing.T) {
	for name, change := range revocations {
		n := newGateNode(t, 6)
		n.expect("BLPOP", n.send(n.permit("app"), 1, "BLPOP k 0"), "+blocked")
		n.expect("BLPOP", n.send(n.e.Gate.Permit(Identity{User: "default"}), 1, "BLPOP k 0"), "+blocked")
		n.restart()
		n.expect("a harmless change", n.setUser("app", ">new"), "+OK")
		got := n.run(func(b *BatchWriter) {
			change(b)
			b.Command(1, args("RPUSH k a b"))
		})
		if strings.Count(got, "-NOPERM") != 1 || !strings.HasSuffix(got, ":2 *2 $1 k $1 a") {
			t.Errorf("%s: got %q, want one refused call, and the first element for the other call", name, got)
		}
		n.expect(name+": LLEN", n.send(nil, 1, "LLEN k"), ":1")
	}
}

func TestOtherShardsKnowTheSameIdentities(t *testing.T) {
	first, other := newGateNode(t, 6), &gateNode{newNode(t), 6}
	copyUsers := func() string { return other.run(func(b *BatchWriter) { b.TakeShared(first.e.Shared()) }) }
	for range 5 { // These writes give the two shards different log indexes.
		other.send(nil, 0, "INCR n")
	}
	copyUsers()
	p := other.e.Gate.Permit(first.permit("app").Identity)
	if p.Deleted || p.Born == 0 {
		t.Fatalf("the other shard has the permit %+v", p)
	}
	other.expect("BLPOP", other.send(p, 1, "BLPOP k 0"), "+blocked")
	first.run(revocations["created again"])
	other.expect("the copy of the users", copyUsers(), "+OK -NOPERM")
	other.expect("SET", other.send(p, 0, "SET k 1"), "-NOPERM")
}

// Sessions that logged in before an upgrade keep their identity, and the snapshots of level 5 keep their format.
func TestIdentitiesSurviveTheUpgrade(t *testing.T) {
	n := newGateNode(t, 5)
	app, unnamed := n.permit("app"), n.e.Gate.Permit(Identity{User: "default"})
	n.send(app, 0, "BLPOP jobs 0")
	plain := newGateNode(t, 5)
	plain.send(nil, 0, "BLPOP jobs 0")
	if !bytes.Equal(n.snapshot(), plain.snapshot()) || app.Born != 0 {
		t.Error("an identity has changed the state at level 5")
	}
	n.level = 6
	n.setUser("app", "reset on ~* +@all")
	n.setUser("default", ">password")
	n.restart()
	n.expect("app", n.send(app, 0, "INCR k"), ":1")
	n.expect("default", n.send(unnamed, 0, "INCR k"), ":2")
	n.run(revocations["created again"])
	n.expect("app, created again", n.send(app, 0, "INCR k"), "-NOPERM")
}

// A session can be authorized between two ACL changes of one entry, so each change must increase the revision.
func TestEachChangeInAnEntryHasItsOwnRevision(t *testing.T) {
	n := newGateNode(t, 6)
	n.run(func(b *BatchWriter) {
		b.SetUser("app", nil, []string{"-get"})
		b.SetUser("app", nil, []string{"-set"})
	})
	if got, first := n.e.UsersChanged(), n.e.Applied(); got != first+1 {
		t.Errorf("the revision is %d after two changes in entry %d", got, first)
	}
	before := n.e.UsersChanged()
	n.setUser("app", "-del")
	if n.e.UsersChanged() <= before {
		t.Errorf("the revision goes from %d to %d", before, n.e.UsersChanged())
	}
}

func TestOnlyTheFirstHopOfARelayIsChecked(t *testing.T) {
	n := newGateNode(t, 6)
	n.setUser("app", "-ft.dropindex")
	for state, want := range map[string]Denial{"": DeniedCommand, "later": Allowed} {
		hop := Hop{Part: PartsFrom, Writes: true, State: []byte(state)}.Wrap(args("FT.DROPINDEX docs"))
		if got := n.permit("app").Check(0, Lookup(hop[0]), hop); got.Denial != want {
			t.Errorf("state %q: got %+v, want a denial for %q", state, got, want)
		}
	}
}

// EVAL_RO runs with the permissions of its own user, and not with those of the user of the last applied write.
func TestReadOnlyScriptHasTheRightsOfItsReader(t *testing.T) {
	n := newGateNode(t, 6)
	n.setUser("app", "-get")
	n.run(func(b *BatchWriter) {
		b.AsUser("app")
		b.Command(0, args("EVAL return(1) 0"))
	})
	read := args("EVAL_RO return(redis.call('get','k')) 0")
	for user, want := range map[*ACLUser]string{nil: "$-1", n.e.User("app"): "-ERR ACL failure"} {
		n.reply.out = nil
		n.e.ReadAs(user)
		n.e.View(0, Lookup(read[0]), read, n.nowMs, &n.reply, 0)
		n.expect("EVAL_RO", string(n.reply.out), want)
	}
}

func TestPermitsCostNoAllocation(t *testing.T) {
	n := newGateNode(t, 6)
	n.setUser("app", "-del")
	p, set := n.permit("app"), args("SET k 1")
	var b BatchWriter
	if got := testing.AllocsPerRun(100, func() {
		b.Reset()
		b.Admit(p)
		b.Command(0, set)
		if err := n.e.Apply(Entry{Index: n.e.Applied() + 1, UnixMs: n.nowMs, Data: b.Bytes()}, NoClients); err != nil {
			t.Fatal(err)
		}
	}); got != 0 {
		t.Errorf("an entry with a permit and one SET allocates %v times", got)
	}
}
