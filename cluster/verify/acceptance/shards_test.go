package acceptance

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/health"
)

// startShards starts two shards of three nodes each.
func startShards(t *testing.T, args ...string) *harness.Cluster {
	c := harness.Start(t, 3, args...)
	for range 3 {
		c.Add(append([]string{"--shard", "2"}, args...)...)
	}
	c.Of(c.Nodes[3:]).WaitVoters(3)
	return c
}

// say runs a command, and returns the text of the reply, even if that is an error reply.
func say(t *testing.T, n *harness.Node, args ...string) string {
	t.Helper()
	v, err := harness.Ask(n.Addr(), args...)
	if err != nil && !v.IsError() {
		t.Fatalf("%s: %q: %v", n.Name, args, err)
	}
	return v.Str
}

func TestTwoShards(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := startShards(t)
	c.Run(t, "commands", testShardCommands)
	c.Run(t, "users", testUsersOfAllShards) // This subtest must be the last, because it leaves a password set.
}

// As soon as ACL SETUSER has replied, the new user can log in at every node of every shard. As soon as ACL DELUSER has
// replied, the user can log in nowhere.
func testUsersOfAllShards(t *testing.T, c *harness.Cluster) {
	for i := range 5 {
		name := fmt.Sprint("user", i)
		for _, change := range [][]string{{"ACL", "SETUSER", name, "on", ">secret", "~*", "+@all"}, {"ACL", "DELUSER", name}} {
			if got := say(t, c.Nodes[i+1], change...); strings.HasPrefix(got, "UNCERTAIN") {
				t.Fatalf("%s: %s", change[1], got)
			}
			for _, n := range c.Nodes {
				if got := say(t, n, "AUTH", name, "secret"); (got == "OK") != (change[1] == "SETUSER") {
					t.Errorf("after %s: AUTH at %s: %s", change[1], n.Name, got)
				}
			}
		}
	}
	do(t, c.Nodes[0], "ACL", "SETUSER", "last", "on", ">secret")
	for _, n := range c.Nodes[3:] {
		n.Kill()
	}
	if got := say(t, c.Nodes[1], "ACL", "DELUSER", "last"); !strings.HasPrefix(got, "UNCERTAIN") || !strings.Contains(got, "shard 2 ") {
		t.Errorf("while shard 2 is down: %s", got)
	}
	for _, n := range c.Nodes[3:] {
		n.Start()
	}
	for _, n := range c.Nodes[3:] {
		n.WaitFor("the user is gone there, too", func() error {
			if got := say(t, n, "AUTH", "last", "secret"); !strings.HasPrefix(got, "WRONGPASS") {
				return errors.New(got)
			}
			return nil
		})
	}
	do(t, c.Nodes[4], "CONFIG", "SET", "requirepass", "new")
	for _, n := range c.Nodes {
		if got := say(t, n, "GET", "key"); !strings.HasPrefix(got, "NOAUTH") {
			t.Errorf("after CONFIG SET requirepass, GET at %s: %s", n.Name, got)
		}
	}
}

// The FOXTAIL commands must report on all shards, whichever node receives them.
func testShardCommands(t *testing.T, c *harness.Cluster) {
	do(t, c.Nodes[1], "SET", "key", "value")
	for _, n := range c.Nodes {
		n.WaitFor("both shards", func() error { // Retry, because the reply omits a node that answers too late.
			v, err := harness.Ask(n.Addr(), "FOXTAIL", "SHARDS")
			if err != nil || len(v.Elems) != 2 {
				t.Fatalf("%s: %v, %v", n.Name, v, err)
			}
			for i, shard := range v.Elems {
				leader, nodes, keys := shard.Field("leader").Str, shard.Field("nodes").Elems, shard.Field("keys").Int
				if leader == "" || len(nodes) != 3 || keys != int64(1-i) {
					return fmt.Errorf("shard %d: %v", i+1, shard)
				}
			}
			return nil
		})
	}
	c.Nodes[4].WaitFor("the status of both shards", func() error {
		const want = "shard 1: 3 of 3 up, tolerates 1 failure; shard 2: 3 of 3 up, tolerates 1 failure"
		r, err := judge(c.Nodes[4])
		if err == nil && (r.Votes != want || len(r.Troubles) > 0) {
			err = fmt.Errorf("%+v", r)
		}
		return err
	})
	if got := say(t, c.Nodes[5], "FOXTAIL", "MOVE", "DB", "3", "TO", "1"); !strings.Contains(got, "database 3 is on shard 1") {
		t.Error(got)
	}
}

// Databases are rebalanced over two shards while they are in use. Shard 2 is then drained, after which its nodes can be
// removed.
func TestBalanceAndDrain(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := startShards(t)
	conn, err := harness.Dial(c.Nodes[4].Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const dbs = 6
	each := func(what string, args ...string) {
		t.Helper()
		for db := range dbs {
			if v, err := conn.Do("SELECT", strconv.Itoa(db)); err != nil || v.Str != "OK" {
				t.Fatalf("%s: %v, %v", what, v, err)
			}
			if v, err := conn.Do(args...); err != nil || v.IsError() || args[0] == "GET" && len(v.Str) != 1000 {
				t.Fatalf("%s: database %d: %v, %v", what, db, v, err)
			}
		}
	}
	// placed waits until no database moves, and returns how many each shard has.
	placed := func() (counts []int) {
		t.Helper()
		c.Nodes[0].WaitFor("the databases have moved", func() error {
			v, err := harness.Ask(c.Nodes[0].Addr(), "FOXTAIL", "SHARDS")
			counts = nil
			for _, shard := range v.Elems {
				counts = append(counts, len(shard.Field("databases").Elems))
				if len(shard.Field("moves").Elems) > 0 {
					err = errors.New(shard.Field("moves").Elems[0].Str)
				}
			}
			return err
		})
		return counts
	}
	each("before", "SET", "key", strings.Repeat("x", 1000))
	if got := do(t, c.Nodes[5], "FOXTAIL", "BALANCE"); strings.HasPrefix(got, "ERR") {
		t.Fatal(got)
	}
	if got := placed(); !slices.Equal(got, []int{dbs / 2, dbs / 2}) {
		t.Errorf("the shards have %v databases", got)
	}
	each("balanced", "GET", "key")
	do(t, c.Nodes[3], "FOXTAIL", "DRAIN", "SHARD", "2")
	if got := placed(); !slices.Equal(got, []int{dbs, 0}) {
		t.Errorf("the shards have %v databases, after the second was drained", got)
	}
	each("drained", "GET", "key")
	v, err := harness.Ask(c.Nodes[0].Addr(), "RAFT", "STATUS")
	if err != nil {
		t.Fatal(err)
	}
	nodes, err := health.Read(v)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		if n.Shard == 2 {
			removeMember(t, c.Nodes[0], n.ID)
		}
	}
	if got := placed(); !slices.Equal(got, []int{dbs}) {
		t.Errorf("the shards have %v databases, after the second has gone", got)
	}
}

// removeMember removes a member, and repeats the command after -UNCERTAIN, as that reply advises. A removal takes
// several commits and can need an election, so it can outlast the command's timeout on a slow disk.
func removeMember(t *testing.T, via *harness.Node, id string) {
	t.Helper()
	within(t, harness.WaitMax, "the removal", func() error {
		_, err := harness.Ask(via.Addr(), "RAFT", "SERVER", "REMOVE", id)
		if err != nil && !strings.Contains(err.Error(), "UNCERTAIN") {
			t.Fatal(err)
		}
		return err
	})
}

// removeWithoutQuorum starts the removal of a member whose shard has no quorum. The shard cannot commit the change of
// its voters, so the reply must be -UNCERTAIN.
func removeWithoutQuorum(t *testing.T, via *harness.Node, id string) {
	t.Helper()
	_, err := harness.Ask(via.Addr(), "RAFT", "SERVER", "REMOVE", id)
	if err == nil || !strings.Contains(err.Error(), "UNCERTAIN the change has begun") {
		t.Fatalf("the removal from a shard without a quorum: %v, want -UNCERTAIN", err)
	}
}

// Two of the three nodes of shard 2 are permanently lost. The shard and its database must be recoverable from the third
// node.
func TestRecoverShard(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := startShards(t)
	do(t, c.Nodes[0], "SET", "key", "value")
	do(t, c.Nodes[0], "FOXTAIL", "MOVE", "DB", "0", "TO", "2")
	last := c.Nodes[5]
	last.WaitFor("the database is there", func() error {
		v, err := harness.Ask(last.Addr(), "FOXTAIL", "SHARDS")
		if err == nil && len(v.Elems[1].Field("databases").Elems) == 0 {
			err = errors.New("it is not")
		}
		return err
	})
	v, err := harness.Ask(last.Addr(), "RAFT", "SERVER", "LIST")
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes[3:5] {
		n.Kill()
	}
	for _, m := range v.Elems {
		if id, addr := m.Field("id").Str, m.Field("address").Str; addr != last.Addr() {
			removeWithoutQuorum(t, c.Nodes[0], id)
		}
	}
	last.WaitFor("it has heard of that", func() error {
		v, err := harness.Ask(last.Addr(), "FOXTAIL", "SHARDS")
		if err == nil && len(v.Elems[1].Field("nodes").Elems) > 1 {
			err = errors.New("it has not")
		}
		return err
	})
	if err := last.Stop(); err != nil {
		t.Fatal(err)
	}
	if out := recoverDir(t, 0, "--yes", last.Dir); !strings.Contains(out, "--shard 2") {
		t.Error(out)
	}
	last.Start()
	last.WaitReady()
	if got := do(t, c.Nodes[1], "GET", "key"); got != "value" {
		t.Errorf("the database has %q", got)
	}
}
