package resp

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
)

func TestRestartReturnsNoRevokedPermission(t *testing.T) {
	const inMemory = "memory; 0 a:>p,+get,+del; 1 a:>p,+get,+del; "
	roll := func(lines string) string { return "; wipe 1; 1 " + lines + "; wipe 0; 0 " + lines }
	repeat := func(count int, step string) (steps string) {
		for i := range count {
			steps += "; " + strings.ReplaceAll(step, "%", strconv.Itoa(i))
		}
		return steps
	}
	for _, test := range []struct{ name, steps, want string }{
		{"a grant of a command", "0 a:>p; SETUSER +set; SETUSER -set; 0 a:>p,+set,+get", "on >p +get -set"},
		{"a grant of a command before ACL LOAD at another node",
			"0 a:>p; 1 a:>p; SETUSER ~k; SETUSER resetkeys; ACL LOAD; 1 a:>p,~k,+get", "on >p +get"},
		{"a grant of a command after a reset", "0 a:>p; SETUSER ~k &c; SETUSER reset on >p; 0 a:>p,~k,&c,+get",
			"on >p +get"},
		{"a grant of a command in memory",
			inMemory + "SETUSER ~k; SETUSER resetkeys" + roll("a:>p,~k,+get"), "on >p +get"},
		{"a grant of a command during a rolling restart",
			"0 a:>p; 1 a:>p; SETUSER ~k; SETUSER resetkeys; 0 a:>p,~k,&c; 1 a:>p,~k,&c", "on >p &c"},
		{"a user of a command", "0 b:>p; SETUSER on >p ~k; SETUSER off resetkeys; 0 a:>p,~k,+get", "off >p +get"},
		{"a deleted user of a command", "0 b:>p; SETUSER on nopass; ACL DELUSER a; 0 a:nopass,+get", ""},
		{"a user that was created again", "0 a:>p; SETUSER ~k; ACL DELUSER a; SETUSER on >p; 0 a:>p,~k,&c", "on >p"},
		{"a channel in another selector",
			"0 a:>p,&a,&b,+publish; SETUSER resetchannels &a; 0 a:>p,&a,+publish,(&b,+publish),(&c,+publish)",
			"on >p &a +publish (&c +publish)"},
		{"a revocation before the last start", "0 a:>p; SETUSER ~k; SETUSER resetkeys; 0 a:>p; 0 a:>p,~k", "on >p ~k"},
		{"more revocations than the history holds",
			"0 a:>p" + repeat(40, "SETUSER resetkeys ~k%") + "; 0 a:>q,~k0,~k39", "on >q ~k39"},
		{"a full history ends with the next start",
			"0 a:>p" + repeat(40, "SETUSER resetkeys ~k%") + "; 0 a:>p; 0 a:>p,~k0", "on >p ~k0"},
		{"grants and passwords do not fill the history",
			"0 a:>p" + repeat(40, "SETUSER ~k% >p%") + "; 0 a:>p,+get", "on >p +get"},
		{"a wider pattern", "0 a:>p,~shop*,~pay*; SETUSER resetkeys ~shop*; 0 a:>p,~*,+get", "on >p ~shop* +get"},
		{"a wider pattern during a rolling restart",
			"0 a:>p,~j,~k; 1 a:>p,~j,~k; SETUSER resetkeys ~j; 0 a:>p,~*; 1 a:>p,~*; 0 a:>p,~*,+get", "on >p ~j +get"},
		{"a part of a revoked pattern", "0 a:>p,~*; SETUSER resetkeys ~j; 0 a:>p,~j,~k", "on >p ~j ~k"},
		{"all arguments of a command", "0 a:>p,+select|0,+select|1; SETUSER -select +select|1; 0 a:>p,+select",
			"on >p -select +select|1"},
		{"a disabled user", "0 a:>p; SETUSER off; 0 a:>p,+get", "off >p +get"},
		{"a command", "0 a:>p,+@all; SETUSER -acl|setuser; 0 a:>p,+@all,~k", "on >p ~k +@all -acl|setuser"},
		{"two edits", "0 a:>p,~k; SETUSER resetkeys; 0 a:>p,~k,+get; 0 a:>p,~k,+set", "on >p +set"},
		{"a new password after off", "0 a:>p,~k; SETUSER off resetkeys; 0 a:>q,~k", "on >q"},
		{"a new password after a deletion", "0 a:>p; ACL DELUSER a; 0 a:>q", "on >q"},
		{"a deleted user without a password", "0 a:nopass; ACL DELUSER a; 0 a:nopass,+get", ""},
		{"a corrected line grants again", "0 a:>p,~k; SETUSER resetkeys; 0 a:>p; 0 a:>p,~k", "on >p ~k"},
		{"ACL LOAD is exact",
			"0 a:>p,~k; SETUSER resetkeys; 0 a:>p,~k,+get; ACL LOAD; 0 a:>p,~k,+get", "on >p ~k +get"},
		{"a rolling restart", "0 a:>p,~k; 1 a:>p,~k; SETUSER resetkeys; 0 a:>p,~k,&c; 1 a:>p,~k,&c", "on >p &c"},
		{"a revocation of the edit's grant during a rolling restart",
			"0 a:>p,~k; 1 a:>p,~k; SETUSER resetkeys; 0 a:>p,~k,&c; SETUSER resetchannels; 1 a:>p,~k,&c", "on >p"},
		{"a grant of ACL LOAD at another node",
			"0 a:>p; 1 a:>p; edit a:>p,~k; ACL LOAD; SETUSER resetkeys; 1 a:>p,~k,+get", "on >p +get"},
		{"a user of ACL LOAD at another node",
			"0 b:>p; 1 b:>p; edit a:>p; ACL LOAD; SETUSER off; 1 a:>p,+get", "off >p +get"},
		{"a corrected line grants again after ACL LOAD",
			"0 a:>p; 1 a:>p; edit a:>p,~k; ACL LOAD; SETUSER resetkeys; 1 a:>p; 1 a:>p,~k", "on >p ~k"},
		{"a grant of ACL LOAD in memory",
			inMemory + "edit a:>p,~k; ACL LOAD; SETUSER resetkeys" + roll("a:>p,~k,+ttl"), "on >p +ttl"},
		{"a pattern that is not UTF-8", "0 a:>p,~\xff; SETUSER resetkeys; 0 a:>p,~\xff,+get", "on >p +get"},
		{"an edit in memory", inMemory + "SETUSER -del" + roll("a:>p,+get,+del,~k"), "on >p ~k +get -del"},
		{"a user of ACL LOAD in memory",
			"memory; 0 b:>p; 1 b:>p; edit b:>p a:>p; ACL LOAD" + roll("b:>p"), ""},
		{"grants of ACL LOAD in memory", inMemory + "edit a:>p,>q,~k,+get; ACL LOAD" + roll("a:>p,+get,+del"),
			"on >p +get -del"},
		{"grants of ACL LOAD stay until all have restarted",
			inMemory + "edit a:>p,~k; ACL LOAD; wipe 0; 0 a:>p,+get,+del", "on >p ~k"},
		{"grants of ACL LOAD stay with their files", inMemory + "edit a:>p,~k; ACL LOAD" + roll("a:>p,~k"), "on >p ~k"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newFileCluster(t)
			c.do(strings.ReplaceAll(test.steps, "SETUSER", "ACL SETUSER a"))
			var got, want string
			if user := c.state.User("a"); user != nil {
				got = user.Describe()
			}
			if test.want != "" {
				user, _ := engine.ParseACLUser("user a "+test.want, nil)
				want = user.Describe()
			}
			if got != want {
				t.Errorf("after %q:\n got %s\nwant %s", test.steps, got, want)
			}
		})
	}
}

func TestUserWhoseNameIsNotUTF8IsNoEdit(t *testing.T) {
	c := newFileCluster(t)
	c.do("0 \xff:>p,+get; ACL SETUSER \xff -get; 0 \xff:>p,+get")
	applied := c.state.Applied()
	c.do("0 \xff:>p,+get")
	if got := c.state.User("\xff").Describe(); strings.Contains(got, "+get") || c.state.Applied() > applied+1 {
		t.Errorf("the restart has logged %d entries, and the user is %q", c.state.Applied()-applied, got)
	}
}

// The part of the record before its empty line goes into the metadata of the log, whose size is limited.
func TestRecordOfManyUsersKeepsItsFirstPartSmall(t *testing.T) {
	tier.Medium(t)
	for count, wantHashes := range map[int]bool{2: true, 3000: false} {
		lines := make([]string, count)
		for i := range lines {
			lines[i] = fmt.Sprintf("user%d:>secret,~pattern", i)
		}
		c := newFileCluster(t)
		c.do("0 " + strings.Join(lines, " "))
		record := c.startRecords[0]
		head, _, _ := strings.Cut(record, "\n\n")
		if strings.Contains(head, "\nlines ") != wantHashes || strings.Contains(head, "pattern") || len(head) > 1000 {
			t.Errorf("with %d users, the record begins with %.2000s", count, head)
		}
		if strings.Contains(record, engine.HashPassword([]byte("secret"))) {
			t.Errorf("with %d users, the record has the hash of a password", count)
		}

		c.do("ACL SETUSER user1 resetkeys; 0 user1:>secret,~pattern,+get")
		users := c.state.Users()
		if rules := &users[0].Selectors[0]; len(users) != 1 || rules.KeysText()+rules.CommandsText() != "-@all +get" {
			t.Errorf("of %d users, %d remain, and the first is %s", count, len(users), users[0].Describe())
		}
	}
}
