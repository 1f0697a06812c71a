package health

import (
	"strings"
	"testing"
)

// The suggested repair commands are those of the runbooks in docs/operate, if the node is configured for them.
func TestRepairsNameTheCommandOfTheRunbook(t *testing.T) {
	const (
		controlled = `"control":"control","awaits_refill":true} `
		unit       = `launch={"by":"systemd","name":"foxtail",` + controlled
		image      = `launch={"by":"docker","name":"c0ffee",` + controlled
		onlySocket = `launch={"by":"hand","program":"/bin/f","control":"control~--socket~/s"} `
		differs    = up + "raft_state_differs=id3 "
	)
	for _, c := range []struct {
		lines      []string
		has, lacks string // expected and forbidden substrings, separated by |
	}{
		{[]string{up + unit, down, down}, "as root on its machine| foxtail control recover --yes", "stop fox1"},
		{[]string{up + unit + "aof_enabled=0", down, down}, " foxtail control recover --yes", "RAFT RECOVER"},
		{[]string{up + image, down, down}, "docker exec c0ffee foxtail control recover --yes", "stop fox1"},
		{[]string{up + onlySocket, down, down}, "/bin/f control --socket /s recover --yes", "stop fox1"},
		{[]string{differs + unit, up, down}, " foxtail control refill", "systemctl start"},
		{[]string{differs, up, down + image}, "docker start c0ffee|docker exec c0ffee foxtail control refill", "usual"},
		{[]string{differs, up, down + onlySocket}, "/bin/f refill", "control"},
		{[]string{up, up, down + "name=c"}, "start an empty node with the node-name c,", "REMOVE"},
	} {
		got := said(t, Reader{}, c.lines...)
		for part := range strings.SplitSeq(c.has, "|") {
			if !strings.Contains(got, part) {
				t.Errorf("%q is not in: %s", part, got)
			}
		}
		if strings.Contains(got, c.lacks) {
			t.Errorf("%q is in: %s", c.lacks, got)
		}
	}
}

// All voters run, so only the log of the node that has lost entries knows for which node the election waits.
func TestWaitForLostEntriesLeadsToTheLogOfThatNode(t *testing.T) {
	intact := leaderless + "raft_group_1=term=1,leader=0,leaderless=9,voters=1+2+3"
	f := judged(t, intact, intact+",lacks=1", intact).Troubles[0]
	namesLoss := strings.Contains(f.Detail, "fox2 may have lost the end of the log")
	if !namesLoss || !strings.Contains(f.Detail, "process log names") {
		t.Errorf("the status reports %+v, want the lost entries and the log of fox2", f)
	}
}

func TestRecoveryBesideANodeThatHasLostEntries(t *testing.T) {
	intact := leaderless + "raft_group_1=term=1,leader=0,leaderless=9,voters=1+2+3"
	got := said(t, Reader{}, intact+",lacks=1", intact, down)
	for _, want := range []string{"Also stop fox1 until the recovery is done", "stop fox2, force a new quorum"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in: %s", want, got)
		}
	}
}

// An empty node without join would bootstrap a second cluster.
func TestStepsThatStartANodeLeadToThisCluster(t *testing.T) {
	const (
		join    = "fox1.example.org:6379,fox2.example.org:6379"
		alone   = `launch={"by":"hand","program":"/bin/f","args":["--port","7"],"lacks_join":true} `
		joining = `launch={"by":"hand","program":"/bin/f","args":["--join","gone:1"]} `
		seeded  = `launch={"by":"kubernetes","name":"fox-0","has_seed":true} `
	)
	for _, c := range []struct {
		lines      []string
		has, lacks string
	}{
		{[]string{up, up, down + alone}, "on its machine: /bin/f --port 7 --join " + join + " start-node",
			"fox3.example"},
		{[]string{up, up, down + joining + "name=c"}, ": /bin/f --node-name c --join " + join + " add-node", "REMOVE"},
		{[]string{up, up, down + "name=c"}, ": foxtail --join " + join + " --node-name c add-node", "--shard"},
		{[]string{up, up, down + service + "name=c"}, "must have the directive join " + join, "foxtail --"},
		{[]string{up + seeded, up, down + "name=c"}, "Keep its cluster-seed", "--join"},
		{[]string{up + "shard=2", up + "shard=2", up + "shard=1"}, " --shard 2 add-node", "--node-name"},
	} {
		if got := said(t, Reader{}, c.lines...); !strings.Contains(got, c.has) || strings.Contains(got, c.lacks) {
			t.Errorf("want %q, and no %q, in: %s", c.has, c.lacks, got)
		}
	}
}

func TestRemovedNodeReportsOnlyItsRemoval(t *testing.T) {
	r := judged(t, leaderless+fails("removed", "removed")+
		"address= number= voter=0 raft_role=removed raft_group_1=term=2,leader=0,voters=2+3")
	const want = "This node was removed from the cluster. Reads and writes fail on this node"
	if r.Headline != want || r.Votes != "not a member" || len(r.Troubles) != 1 {
		t.Errorf("the status says %q (%s), and has %+v", r.Headline, r.Votes, r.Troubles)
	}
}

func TestRemediesDoNotNameAUserWhoOnlyWatches(t *testing.T) {
	rd := Reader{User: "ann", PasswordFile: "pw"}
	nodes := []Node{{UserDenied: []string{"raft|server"}}}
	for command, want := range map[string]string{
		"redis-cli SHUTDOWN":     `redis-cli --user "${ADMIN_USER:?}" --askpass SHUTDOWN`,
		"foxtail backup DIR":     `foxtail backup --user "${ADMIN_USER:?}" DIR`,
		"foxtail status --watch": "foxtail status --user ann --password-file pw --watch",
	} {
		if got := rd.adapt(command, nodes); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestFullDiskIsInspectedWhereTheDataIs(t *testing.T) {
	const want = `du -xh "$(findmnt -fno TARGET -T /d)" | sort`
	if got := said(t, Reader{}, up, up, up+byHand+"aof_last_write_status=err"); !strings.Contains(got, want) {
		t.Errorf("%s is not in: %s", want, got)
	}
}

func TestFormerMemberIsNamedLikeThePresentOnes(t *testing.T) {
	nodes := []Node{{Address: "127.0.0.1:7001"}, {Address: "127.0.0.1:7002"}}
	for _, c := range []struct{ name, address, want string }{
		{"fox3", "127.0.0.1:7003", "fox3"}, {"", "127.0.0.1:7003", "node 7003"}, {"", "127.0.0.1:7001", "node 7001"},
		{"", "", ""},
	} {
		if got := NameAmong(nodes, c.name, c.address); got != c.want {
			t.Errorf("%+v is named %q", c, got)
		}
	}
}

func TestSuggestedCommandsUseTheProfile(t *testing.T) {
	nodes := []Node{{State: Up, Launch: `{"by":"hand","tls":true}`}}
	profile := Profile{Path: "my profile", User: "admin", HasPassword: true, HasTLS: true}
	admin := Reader{User: "admin", AskPassword: true, Profile: profile}
	other := Reader{User: "default", PasswordFile: "pw", TLS: []string{"--cacert", "ca"}, Profile: profile}
	for _, c := range []struct {
		reader        Reader
		command, want string
	}{
		{admin, cli("fox1:6379", "SHUTDOWN"), "foxtail cli --profile 'my profile' -h fox1 -p 6379 SHUTDOWN"},
		{admin, cli("127.0.0.1:7001", "PING"), "foxtail cli --profile 'my profile' -h 127.0.0.1 -p 7001 PING"},
		{admin, "foxtail backup --from fox1 DIR", "foxtail backup --profile 'my profile' --from fox1 DIR"},
		{admin, "foxtail restore B --dir NEW", "foxtail restore --profile 'my profile' B --dir NEW"},
		{admin, "foxtail recover DIR", "foxtail recover DIR"},
		{other, cli("fox1:7001", "PING"),
			"foxtail cli --profile 'my profile' --user default --cacert ca --password-file pw -h fox1 -p 7001 PING"},
	} {
		if got := c.reader.adapt(c.command, nodes); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
