package core

import (
	"bytes"
	"testing"
)

// Snapshots contain the ACL users, and an invalid change of users has no effect.
func TestUsersSurviveSnapshot(t *testing.T) {
	n := newNode(t)
	change := func(want string, add func(b *BatchWriter)) {
		t.Helper()
		n.reply.out = n.reply.out[:0]
		add(&n.batch)
		n.apply()
		if got := string(n.reply.out); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	change("+OK\r\n", func(b *BatchWriter) {
		b.SetUser("u", nil, []string{"on", ">p", "~a*", "%R~b*", "&c*", "+@read", "-get", "+config|get", "(~x", "+set)",
			"(&y)"})
	})
	change("+OK\r\n", func(b *BatchWriter) {
		b.SetUser("default", []string{"#" + HashPassword([]byte("x"))}, []string{"-@dangerous"})
	})
	change("-ERR Error in ACL SETUSER modifier 'foo': Syntax error\r\n",
		func(b *BatchWriter) { b.SetUser("u", nil, []string{"off", "foo"}) })
	change("-"+string(ErrACLName)+"\r\n", func(b *BatchWriter) { b.SetUser("a b", nil, nil) })
	change(":0\r\n", func(b *BatchWriter) { b.DelUsers([]string{"default", "none"}) })
	want := "user u on sanitize-payload #" + HashPassword([]byte("p")) +
		" ~a* %R~b* resetchannels &c* -@all +@read -get +config|get (~x resetchannels -@all +set) (resetchannels &y " +
		"-@all)"
	if got := n.e.User("u").Describe(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	var first, second bytes.Buffer
	s := n.e.Snapshot()
	if _, err := s.WriteTo(&first); err != nil {
		t.Fatal(err)
	}
	s.Release()
	e, err := Restore(n.e.opt, bytes.NewReader(first.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	if got := e.User("u").Describe(); got != want {
		t.Errorf("restored: got  %s\nwant %s", got, want)
	}
	s = e.Snapshot()
	defer s.Release()
	if _, err := s.WriteTo(&second); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(first.Bytes(), second.Bytes()) {
		t.Error("the snapshot of a restored engine is another one")
	}
	change("+OK\r\n", func(b *BatchWriter) {
		b.LoadUsers([]string{"user z on nopass skip-sanitize-payload ~* &* +@all"})
	})
	if n.e.User("u") != nil || !n.e.User("z").SkipSanitize || !n.e.User("z").Everything() {
		t.Errorf("after ACL LOAD, u is %v and z is %v, want only z, as in the file", n.e.User("u"), n.e.User("z"))
	}
}

// From level 6 on, loading an ACL file without the user "default" keeps that user. Below level 6, "default" falls back
// to each node's requirepass, and old logs must still replay that way.
func TestLoadWithoutDefaultKeepsThatUser(t *testing.T) {
	for level, wantsKept := range map[int]bool{5: false, 6: true} {
		n := newNode(t)
		n.batch.SetUser("default", nil, []string{"off"})
		n.batch.LoadUsers([]string{"user z on"})
		n.batch.SetLevel(level)
		n.apply()
		user := n.e.User("default")
		if isKept := user != nil && !user.On; isKept != wantsKept {
			t.Errorf("level %d: default is %v, want it kept: %v", level, user, wantsKept)
		}
	}
}

// ACL rules about databases are rejected until the feature level shows that all nodes support them.
func TestDatabaseACLRulesRequireAllNodesUpgraded(t *testing.T) {
	for _, test := range []struct {
		rules []string
		isNew bool
	}{
		{[]string{"on", "db=1"}, true},
		{[]string{"(~a", "ALLDBS)"}, true},
		{[]string{"~db=1", "&alldbs"}, false},
	} {
		n := newNode(t)
		for level := 1; level <= 2; level++ {
			n.e.entry.level = level
			n.reply.out = n.reply.out[:0]
			n.e.users.setRules("u", nil, test.rules, &n.reply)
			if refused := n.reply.out[0] == '-'; refused != (test.isNew && level < 2) {
				t.Errorf("level %d: %q: %q", level, test.rules, n.reply.out)
			}
		}
	}
}
