package health

import (
	"fmt"
	"strings"
	"testing"
)

// said returns the text of the health report for the given RAFT STATUS lines, as it is shown to the Reader rd.
func said(t *testing.T, rd Reader, lines ...string) string {
	t.Helper()
	checkQuoting(t, strings.Join(lines, "\n"))
	nodes, err := Read(reply(strings.Join(lines, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	r := Judge(nodes)
	rd.Adapt(&r, nodes)
	return fmt.Sprint(r.Headline, ". ", r.Troubles[0].Headline, r.Troubles[0].Detail, r.Troubles[0].Steps)
}

const (
	service = `launch={"by":"systemd","name":"foxtail"} `
	byHand  = `launch={"by":"hand","program":"/bin/f","args":["--port","7"],"dir":"/d"} `
	docker  = `launch={"by":"docker","name":"c0ffee"} `
	pod     = `launch={"by":"kubernetes","name":"fox-0","control":"control","awaits_refill":true} `
)

// because returns the status of a node that is down, with the cause code and the text of its connection error.
func because(cause, text string) string {
	return down + "trouble_cause=" + cause + " trouble=" + strings.ReplaceAll(text, " ", "~")
}

func TestFindingsExplainWhyNodeIsAbsent(t *testing.T) {
	unknown := because("unresolved", "the name certificate.example can't be resolved")
	plaintext := because("no-tls", "it does not speak TLS")
	recovered := because("other-cluster", "it belongs to another cluster")
	for _, c := range []struct {
		lines      []string
		has, lacks string // expected and forbidden substrings, separated by |
	}{
		{[]string{up + service, up, because("port-closed", "connection refused")},
			"fox3 is down|fox3 is not running|systemctl start foxtail|directive join fox1.example.org:6379,fox2|REMOVE",
			"unreachable"},
		{[]string{up + service, recovered, down},
			"If fox2 was recovered, keep fox3 stopped|empty directory and --join fox2",
			"systemctl start|recover |tls-cluster"},
		{[]string{up + service, up, recovered},
			"stop fox3, move the files out of its data directory", "stop fox1|delete"},
		{[]string{up + service, up, up, recovered, down},
			"systemctl start foxtail|stop fox4, move", "keep fox5 stopped"},
		{[]string{up + "loading=1 " + fails("loading", "loading") +
			" join_trouble=x join_cause=conflict join_addresses=b:1~c:1"},
			"choose one to keep|foxtail status b:1|stop fox1.example.org, move the files|remove b:1 and c:1 from its join", "delete"},
		{[]string{up + "aof_enabled=0", down, down}, "force a new quorum with the data of fox1", "this node"},
		{[]string{up + service, up, down + byHand}, "/bin/f --port 7", "systemctl"},
		{[]string{up + byHand, up, down}, "Start fox3 in the same way as before.|foxtail --join fox1",
			"systemctl|--port"},
		{[]string{up + docker, up, down}, "docker ps --all", "systemctl|c0ffee"},
		{[]string{up, up, down + pod}, "kubectl describe pod fox-0", "systemctl"},
		{[]string{up, up, docker + unknown}, "docker ps --all", "systemctl"},
		{[]string{up + service, up, unknown},
			"but fox3 is unreachable|because the name|can reach its cluster-port", "is down|systemctl start"},
		{[]string{up + service, up, because("no-route", "there is no route to its address")},
			"because there is no route|systemctl status", "is down|systemctl start"},
		{[]string{up + service, up, because("timed-out", "timed out")},
			"because connections to it time out", "systemctl start"},
		{[]string{up + service, up, because("certificate", "its certificate has expired")},
			"valid certificates of one CA", "REMOVE|start"},
		{[]string{up + service, up, plaintext}, "does not speak TLS|journalctl", "REMOVE"},
		{[]string{up + service, up, because("other", "something new")}, "because something new", "systemctl start"},
		{[]string{up + service, plaintext, plaintext}, "reachable from here|Read the log of fox2 and fox3",
			"recover|RECOVER"},
		{[]string{up + "aof_enabled=0", plaintext, down}, "fox2 is unreachable", "redis-cli"},
		{[]string{up + byHand, because("timed-out", "timed out"), down},
			"keep those machines powered off|/bin/f recover /d", "DIR"},
		{[]string{up + service, down, down},
			"Start fox2 and fox3 on their machines|start that node first", "unreachable"},
		{[]string{up + "shard=1", down + `shard=2 launch={"by":"hand","in_memory":true}`}, "is gone", "Keep the data"},
		{[]string{up, up, because("emptied", "it has restarted")}, "but fox3 has restarted without data", "unreachable"},
		{[]string{up + service, up, up, because("timed-out", "timed out"), because("no-reply", "it does not reply")},
			"On the machines of fox4 and fox5|If fox4 or fox5 is permanently lost", "On the machine of"},
		{[]string{up + "shard=1 aof_enabled=0", down + "shard=2"}, "Keep the data of the missing nodes",
			"writes are safe"},
		{[]string{up, up, because("no-reply", "it does not reply")}, "its process may hang", "is down"},
		{[]string{up, up, up, down, because("timed-out", "timed out")},
			"fox4 is down, and fox5 is unreachable", "systemctl"},
		{[]string{up, up + byHand + "data_dir_trouble=gone", up}, "fox2.example.org SHUTDOWN|Then start", "systemctl"},
		{[]string{"state=up voter=0 join_trouble=a:1:~WRONGPASS join_cause=wrong-password"},
			"it has a different password", "systemctl"},
	} {
		got := said(t, Reader{}, c.lines...)
		for part := range strings.SplitSeq(c.has, "|") {
			if !strings.Contains(got, part) {
				t.Errorf("%q is not in: %s", part, got)
			}
		}
		for part := range strings.SplitSeq(c.lacks, "|") {
			if strings.Contains(got, part) {
				t.Errorf("%q is in: %s", part, got)
			}
		}
	}
}

func TestSuggestedCommandsMatchUserEnvironment(t *testing.T) {
	const secure = up + `launch={"by":"hand","tls":true} `
	rd := Reader{Program: "./foxtail", User: "ann", PasswordFile: "my pw", TLS: []string{"--cacert", "ca"}}
	typing := Reader{AskPassword: true}
	for want, got := range map[string]string{
		`REDISCLI_AUTH="$(head -n 1 'my pw')" redis-cli --user ann -h fox1`: said(t, rd, up, up, down),
		"redis-cli --user ann --tls --cacert ca -h fox1":                    said(t, rd, secure, up, down),
		" redis-cli --askpass -h fox1":                                      said(t, typing, up, up, down),
		" ./foxtail recover DIR":                                            said(t, rd, up, down, down),
		" ./foxtail backup --user ann --password-file 'my pw' --from":       said(t, rd, up+"archive_last_error=no"),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in: %s", want, got)
		}
	}
}

func TestRemediesUseANameOnlyWhereTheClusterAcceptsIt(t *testing.T) {
	const current, learner = up + "raft_level=16", down + "voter=0 "
	for name, test := range map[string]struct {
		lines []string
		want  string
	}{
		"unique name":          {[]string{current, learner + "name=a"}, "REMOVE a"},
		"no name":              {[]string{current, learner}, "REMOVE id2"},
		"older level":          {[]string{up + "raft_level=15", learner + "name=a"}, "REMOVE id2"},
		"host of another node": {[]string{current, learner + "name=fox1"}, "REMOVE id2"},
		"possible successor":   {[]string{current, learner + "name=a number=3"}, "REMOVE id2"},
	} {
		if got := said(t, Reader{}, test.lines...); !strings.Contains(got, test.want+" remove-node") {
			t.Errorf("%s: %q is not in: %s", name, test.want, got)
		}
	}
}

func TestStatusWarnsWhileADemotedMemberVotes(t *testing.T) {
	const metadataVoters = "raft_group_0=term=2,leader=1,commit=9,voters=1:9:0+2:9:0+4:9:0 " +
		"raft_group_1=term=2,leader=1,commit=9,voters=1:9:0+2:9:0+3:9:0"
	for name, test := range map[string]struct {
		lines []string
		want  string
	}{
		"the member votes":              {[]string{up, up, up + "demoted=1"}, "The demotion of fox3 is not complete"},
		"the member votes for metadata": {[]string{up + metadataVoters, up, up, up + "voter=0 demoted=1"}, "The demotion of fox4 is not complete"},
		"the member is a learner":       {[]string{up, up, up, up + "voter=0 demoted=1"}, ""},
	} {
		r, _ := judgeLines(t, test.lines...)
		got := ""
		if r.Level != Well {
			got = r.Troubles[0].Headline
		}
		if got != test.want {
			t.Errorf("%s: the warning is %q, want %q", name, got, test.want)
		}
	}
}
