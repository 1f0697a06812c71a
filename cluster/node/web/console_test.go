package web

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/client"
)

// scripted is a fake node that looks up its reply by the first words of a command. It has the user ann with the
// password pw, and also the user default unless secured is true.
type scripted struct {
	secured bool
	ready   error
	replies map[string]string
	ran     []string // the commands that were run after the login

	hasNewPassword bool // the password pw is no longer valid
}

func (n *scripted) Ready(context.Context) error { return n.ready }
func (n *scripted) DiskBytes() int64            { return 0 }

func (n *scripted) Ask(_ context.Context, _ string, commands ...[]string) (replies []client.Value, err error) {
	authed := !n.secured
	for _, c := range commands {
		text := strings.Join(c, " ")
		reply := "-ERR what is " + text + "?\r\n"
		switch {
		case text == "AUTH ann pw" && !n.hasNewPassword:
			authed, reply = true, "+OK\r\n"
		case c[0] == "AUTH" && c[1] == "guest":
			authed, reply = true, "+NOPASS\r\n"
		case c[0] == "AUTH":
			reply = "-WRONGPASS no\r\n"
		case !authed:
			reply = "-NOAUTH who?\r\n"
		default:
			n.ran = append(n.ran, text)
			for prefix, r := range n.replies {
				if strings.HasPrefix(text, prefix) {
					reply = r
				}
			}
		}
		v, err := client.ReadReply(bufio.NewReader(strings.NewReader(reply)), 0)
		if err != nil {
			return nil, err
		}
		replies = append(replies, v)
	}
	return replies, nil
}

func bulks(words ...string) string { return string(client.AppendCommand(nil, words...)) }

func healthy() *scripted {
	text := "id=5 addr=10.0.0.9:5 laddr=1 name=<b>shop</b> flags=b tot-mem=2048 lib-name=go lib-ver=1\nid=6 addr=10.0.0.9:6 laddr=1 name= flags=N tot-mem=1\nid=7 addr=1 laddr=http name=\n"
	return &scripted{replies: map[string]string{
		"RAFT STATUS":   "*1\r\n" + bulks("id", "n1", "address", "10.0.0.1:6379", "role", "leader", "state", "up", "voter", "1", "lag", "0", "appendfsync", "always", "raft_leader", "x", "number", "1", "raft_group_1", "term=1,leader=1,commit=9,voters=1:9:0"),
		"RAFT HISTORY":  "*4\r\n$7\r\nsamples\r\n*1\r\n*2\r\n:10\r\n:7\r\n$6\r\nevents\r\n*1\r\n*6\r\n:9\r\n$4\r\ndown\r\n$2\r\nn2\r\n$0\r\n\r\n$0\r\n\r\n$13\r\n10.0.0.2:6379\r\n",
		"INFO server":   "+raft_node_id:n1\r\n",
		"INFO keyspace": "+db0:keys=3,expires=1,avg_ttl=2000\r\n",
		"SLOWLOG GET":   "*1\r\n*6\r\n:5001\r\n:1700000000\r\n:12000\r\n" + bulks("SET", "a b", "") + "$3\r\n1:2\r\n$3\r\nann\r\n",
		"CONFIG GET":    bulks("slowlog-log-slower-than", "10000"),
		"CLIENT LIST":   string(client.AppendCommand(nil, text)[4:]),
		"RAFT TRANSFER": "+OK\r\n", "RAFT SNAPSHOT": "-ERR no node\r\n", "RAFT SERVER": "+OK\r\n",
	}}
}

// browser is a fake browser that keeps cookies and the CSRF token, as the console's page does.
type browser struct {
	t       *testing.T
	handler http.Handler
	cookies []*http.Cookie
	token   string
}

func newBrowser(t *testing.T, n Node) *browser {
	return &browser{t: t, handler: NewServer(n, slog.New(slog.DiscardHandler), nil).Handler}
}

func (b *browser) do(method, path string, change func(*http.Request)) (status int, reply map[string]any) {
	b.t.Helper()
	path, form, _ := strings.Cut(path, " ")
	r := httptest.NewRequest(method, "http://10.0.0.1:9121"+path, strings.NewReader(form))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Foxtail-Token", b.token)
	for _, c := range b.cookies {
		r.AddCookie(c)
	}
	if change != nil {
		change(r)
	}
	w := httptest.NewRecorder()
	b.handler.ServeHTTP(w, r)
	b.cookies = append(b.cookies, w.Result().Cookies()...)
	if w.Header().Get("Content-Type") == "application/json" {
		if err := json.Unmarshal(w.Body.Bytes(), &reply); err != nil {
			b.t.Fatal(err)
		}
	}
	if token, ok := reply["token"].(string); ok {
		b.token = token
	}
	return w.Code, reply
}

func (b *browser) expect(status int, mention, method, path string, change func(*http.Request)) {
	b.t.Helper()
	got, reply := b.do(method, path, change)
	if text, _ := reply["error"].(string); got != status || !strings.Contains(text, mention) {
		b.t.Errorf("%s %s: got %d, %v; want %d with %q", method, path, got, reply["error"], status, mention)
	}
}

func TestConsoleShowsWhatTheNodeReplies(t *testing.T) {
	b := newBrowser(t, healthy())
	status, got := b.do("GET", "/console.json?details=1", nil)
	text, err := json.Marshal(got)
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{
		`"level":"well"`,
		`"node":"n1"`, `"name":"10.0.0.1"`, `"samples":[[10,7]]`, `"events":[{"detail":"","kind":"down","name":"10.0.0.2","nodeId":"n2","timeMs":9}]`,
		`"command":"SET \"a b\" \"\""`, `"slower":10000`, `"hasHistory":true`,
		`"node":1,"time":1700000000,"usec":12000`, `{"blocked":1,"connections":1,"libraries":["go 1"],"memory":2048,"name":"\u003cb\u003eshop\u003c/b\u003e"}`, `"name":"10.0.0.9"`,
		`{"expires":1,"keys":3,"name":"db0","ttl":2000}`,
	} {
		if !strings.Contains(string(text), part) {
			t.Errorf("%s is not in %s", part, text)
		}
	}
	if status != 200 || strings.Contains(string(text), "http") {
		t.Errorf("got %d, or the console shows itself: %s", status, text)
	}
	b.expect(400, "since", "GET", "/console.json?since=x", nil)
}

func TestConsoleNeedsOnlyRaftStatus(t *testing.T) {
	n := &scripted{secured: true, replies: map[string]string{"RAFT STATUS": healthy().replies["RAFT STATUS"]}}
	b := newBrowser(t, n)
	b.expect(200, "", "POST", "/console/login user=ann&password=pw", nil)

	_, got := b.do("GET", "/console.json?details=1", nil)
	for key, want := range map[string]any{
		"loggedIn": true, "node": "", "hasHistory": false, "slow": nil, "slower": nil, "clients": nil, "databases": nil,
	} {
		if got[key] != want {
			t.Errorf("%s is %v, want %v", key, got[key], want)
		}
	}

	n.replies["RAFT STATUS"] = "-NOPERM no\r\n"
	newBrowser(t, n).expect(401, "NOPERM", "POST", "/console/login user=ann&password=pw", nil)
}

func TestConsoleExplainsUnavailableNode(t *testing.T) {
	n := healthy()
	n.replies["RAFT STATUS"] = "-LOADING wait\r\n"
	n.ready = errors.New("a majority is needed")
	b := newBrowser(t, n)
	b.expect(503, "a majority is needed", "GET", "/console.json", nil)
	n.replies["RAFT STATUS"] = "-NOPERM no\r\n"
	b.expect(401, "NOPERM", "GET", "/console.json", nil)
}

// setMembers makes the node report one member for each text, which has further fields as names and values.
func (n *scripted) setMembers(members ...string) {
	status := fmt.Sprintf("*%d\r\n", len(members))
	for i, fields := range members {
		status += bulks(strings.Fields(fmt.Sprintf("id n%d number %[1]d address 10.0.0.%[1]d:6379 voter 1 "+
			"role follower state up %s", i+1, fields))...)
	}
	n.replies["RAFT STATUS"] = status
}

// offer returns the request for an action that the console offers at present, or "" if there is no such button.
func (b *browser) offer(action, id string) string {
	_, state := b.do("GET", "/console.json", nil)
	seen, isOffered := state["offers"].(map[string]any)[id].(map[string]any)[action]
	if !isOffered {
		return ""
	}
	return fmt.Sprintf("/console/%s node=%s&seen=%s&downSeconds=60", action, id, seen)
}

const (
	leads    = "role leader"
	isDown   = "state down down_seconds 60"
	timesOut = " trouble timeout trouble_cause timed-out"
)

func TestActionIsRefusedIfTheStateHasChanged(t *testing.T) {
	for name, c := range map[string]struct {
		action, id string
		now        []string
	}{
		"the node is back":            {"remove", "n3", []string{leads, "", ""}},
		"the node is connecting":      {"remove", "n3", []string{leads, "", "state silent"}},
		"the node was back meanwhile": {"remove", "n3", []string{leads, "", "state down down_seconds 2"}},
		"the node may run":            {"remove", "n3", []string{leads, "", isDown + timesOut}},
		"the quorum is lost":          {"remove", "n3", []string{leads, isDown, isDown}},
		"a member was added":          {"remove", "n3", []string{leads, "", isDown, ""}},
		"the node was removed":        {"remove", "n3", []string{leads, ""}},
		"another node leads":          {"transfer", "n2", []string{"", "", leads}},
		"the successor is down":       {"transfer", "n2", []string{leads, isDown, ""}},
		"the disk is full":            {"snapshot", "n2", []string{leads, "aof_last_write_status err", isDown}},
	} {
		t.Run(name, func(t *testing.T) {
			n := healthy()
			n.setMembers(leads, "", isDown)
			b := newBrowser(t, n)
			request := b.offer(c.action, c.id)
			n.setMembers(c.now...)
			b.expect(409, "has changed", "POST", request, nil)
			if last := n.ran[len(n.ran)-1]; strings.HasSuffix(last, c.id) {
				t.Errorf("the console has run %s", last)
			}
		})
	}
}

func TestConsoleOffersOnlyPermittedActions(t *testing.T) {
	n := healthy()
	n.setMembers(leads+" user_denied raft|server", "", isDown)
	if b := newBrowser(t, n); b.offer("remove", "n3") != "" || b.offer("transfer", "n2") == "" {
		t.Error("the offers differ from the permissions")
	}
}

func TestConsoleCountsTheClientsThatItOmits(t *testing.T) {
	list := "name=app0 addr=a:1\n"
	for i := range 77 {
		list += fmt.Sprintf("name=app%d addr=a:1\n", i)
	}
	n := healthy()
	n.replies["CLIENT LIST"] = bulks(list)[len("*1\r\n"):]
	_, got := newBrowser(t, n).do("GET", "/console.json?details=1", nil)
	if counts := fmt.Sprint(got["connections"], got["clientGroups"], len(got["clients"].([]any))); counts != "78 77 12" {
		t.Errorf("the connections, groups and rows are %s, want 78 77 12", counts)
	}
}

func TestConsoleActions(t *testing.T) {
	n := healthy()
	n.setMembers(leads, "", isDown)
	b := newBrowser(t, n)
	b.expect(403, "Reload the page", "POST", "/console/transfer node=n2", nil) // The browser has no token yet.
	b.expect(200, "", "POST", b.offer("transfer", "n2"), nil)
	b.expect(200, "", "POST", b.offer("remove", "n3"), nil)
	b.expect(403, "no node", "POST", b.offer("snapshot", "n2"), nil)
	b.expect(409, "has changed", "POST", "/console/remove node=n2", nil)
	actions := regexp.MustCompile(`RAFT [A-Z ]+ n\d`).FindAllString(strings.Join(n.ran, ", "), -1)
	if got := strings.Join(actions, ", "); got != "RAFT TRANSFER n2, RAFT SERVER REMOVE n3, RAFT SNAPSHOT NOW n2" {
		t.Errorf("it ran %s", got)
	}
	n.ran = nil
	b.expect(403, "", "POST", "/console/remove node=n2", func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") })
	b.expect(403, "", "POST", "/console/remove node=n2", func(r *http.Request) { r.Header.Set("Origin", "https://evil.example") })
	rebound := func(r *http.Request) { r.Host = "evil.example:9121" }
	b.expect(401, "address", "POST", "/console/remove node=n2", rebound)
	b.expect(401, "address", "GET", "/console.json", rebound)
	b.expect(404, "explode", "POST", "/console/explode node=n2", nil)
	b.expect(405, "", "GET", "/console/remove", nil)
	if n.ran != nil {
		t.Errorf("for strangers it ran %s", n.ran)
	}
}

func TestConsoleLogin(t *testing.T) {
	n := healthy()
	n.secured = true
	b := newBrowser(t, n)
	b.expect(401, "NOAUTH", "GET", "/console.json", nil)
	b.expect(401, "WRONGPASS", "POST", "/console/login user=ann&password=x", nil)
	if len(b.cookies) != 0 {
		t.Fatal("a wrong password gives a cookie")
	}
	b.expect(200, "", "POST", "/console/login user=ann&password=pw", nil)
	if c := b.cookies[0]; !c.HttpOnly || c.SameSite != http.SameSiteStrictMode || c.Name != "foxtail-9121" {
		t.Errorf("cookie %v", c)
	}
	if _, got := b.do("GET", "/console.json", nil); got["user"] != "ann" || got["loggedIn"] != true {
		t.Errorf("got %v", got)
	}
	b.expect(200, "", "POST", "/console/logout", nil)
	b.cookies = b.cookies[:1] // Reuse the cookie after the logout, as a thief would.
	b.expect(401, "NOAUTH", "GET", "/console.json", nil)
}

func TestLoginWithoutAPasswordNeedsTheNodesOwnName(t *testing.T) {
	n := healthy()
	n.secured = true
	b := newBrowser(t, n)
	foreign := func(r *http.Request) { r.Host = "pages.example:9121" }
	b.expect(401, "no password", "POST", "/console/login user=guest&password=any", foreign)
	b.expect(200, "", "POST", "/console/login user=guest&password=any", nil)
	b.expect(200, "", "GET", "/console.json", nil)
	b.expect(401, "no password", "GET", "/console.json", foreign)
	b.cookies = nil
	b.expect(200, "", "POST", "/console/login user=ann&password=pw", foreign)
	b.expect(200, "", "GET", "/console.json", foreign)
}

// The console's page must load nothing from other hosts, and its content security policy must allow only its own script
// and style.
func TestConsolePageIsSelfContained(t *testing.T) {
	w := get(healthy(), "/", nil)
	policy, text := w.Header().Get("Content-Security-Policy"), w.Body.String()
	if w.Code != 200 || !strings.Contains(policy, "default-src 'none'") || strings.Count(policy, "sha256-") != 2 {
		t.Errorf("got %d, policy %q", w.Code, policy)
	}
	if strings.Count(text, "<script") != 1 || strings.Count(text, "<style") != 1 {
		t.Errorf("%d scripts, %d styles", strings.Count(text, "<script"), strings.Count(text, "<style"))
	}
	for _, pattern := range []string{`innerHTML|insertAdjacent|document\.write|eval\(`, `\son[a-z]+=`, `\sstyle=`, `(src|href)="(https?:)?//`} {
		if found := regexp.MustCompile(pattern).FindString(text); found != "" {
			t.Errorf("the page has %q", found)
		}
	}
}

func TestContentPolicyAllowsTheJoinedPage(t *testing.T) {
	w := get(healthy(), "/", nil)
	for element, part := range map[string]string{"script": "function draw()", "style": ".verdict {"} {
		_, text, _ := strings.Cut(w.Body.String(), "<"+element+">")
		text, _, _ = strings.Cut(text, "</"+element+">")
		if !strings.Contains(text, part) {
			t.Errorf("the page's %s lacks %q", element, part)
		}
		if policy := w.Header().Get("Content-Security-Policy"); !strings.Contains(policy, element+"-src "+hashOf(text)) {
			t.Errorf("the policy %q forbids the page's %s", policy, element)
		}
	}
}

func TestConsoleOffersNoSnapshotOfAnInMemoryNode(t *testing.T) {
	n := healthy()
	n.setMembers(leads+" aof_enabled 1", "aof_enabled 0")
	if b := newBrowser(t, n); b.offer("snapshot", "n1") == "" || b.offer("snapshot", "n2") != "" {
		t.Error("only the node with a disk must have the button")
	}
}

func TestConsoleNamesTheNodesAndShardsThatItsTablesLack(t *testing.T) {
	n := healthy()
	n.setMembers(leads, "", isDown, "state silent", isDown+" former removed")
	n.replies["INFO keyspace"] = bulks("db0:keys=3\r\ndb1:keys=4\r\n\r\n# Coverage\r\nunanswered_nodes:2\r\n" +
		"uncounted_shards:2 3\r\nuncounted_databases:0 10\r\n")[len("*1\r\n"):]
	_, got := newBrowser(t, n).do("GET", "/console.json?details=1", nil)
	for key, want := range map[string]string{
		"unheard":         "[10.0.0.2 10.0.0.3 10.0.0.4]",
		"uncountedShards": "[2 3]",
		"databases":       "[map[expires:0 isIncomplete:true keys:3 name:db0 ttl:0] map[expires:0 keys:4 name:db1 ttl:0]]",
	} {
		if fmt.Sprint(got[key]) != want {
			t.Errorf("%s is %v, want %s", key, got[key], want)
		}
	}
}

func TestConsoleSaysWhyItListsNoClients(t *testing.T) {
	n := healthy()
	n.setMembers(leads+" connected_clients 1", fmt.Sprint("connected_clients ", clientsMax))
	_, got := newBrowser(t, n).do("GET", "/console.json?details=1", nil)
	if got["hasTooManyClients"] != true || got["clients"] != nil || len(got["databases"].([]any)) != 1 {
		t.Errorf("got %v", got)
	}
}

func TestMetricsOmitADatabaseThatLacksAShard(t *testing.T) {
	n := healthy()
	n.replies["INFO all"] = bulks("db0:keys=3\r\ndb1:keys=4\r\nuncounted_databases:0 2\r\n")[len("*1\r\n"):]
	n.replies["CONFIG GET"] = bulks("databases", "4")
	got := regexp.MustCompile(`redis_db_keys\{.*`).FindAllString(get(n, "/metrics", nil).Body.String(), -1)
	if want := `[redis_db_keys{db="db1"} 4 redis_db_keys{db="db3"} 0]`; fmt.Sprint(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSessionEndsWhenItsPasswordIsRefused(t *testing.T) {
	n := healthy()
	n.secured = true
	b := newBrowser(t, n)
	b.expect(200, "", "POST", "/console/login user=ann&password=pw", nil)
	b.expect(401, "WRONGPASS", "POST", "/console/login user=ann&password=mistyped", nil)
	b.expect(200, "", "GET", "/console.json", nil)

	n.hasNewPassword = true
	b.expect(401, "WRONGPASS", "GET", "/console.json", nil)
	b.expect(401, "NOAUTH", "GET", "/console.json", nil) // The console has not tried the old password again.
}

// lateNode is a node that never replies to RAFT TRANSFER.
type lateNode struct{ *scripted }

func (n lateNode) Ask(ctx context.Context, from string, commands ...[]string) ([]client.Value, error) {
	if commands[0][1] == "TRANSFER" {
		return nil, context.DeadlineExceeded
	}
	return n.scripted.Ask(ctx, from, commands...)
}

func TestActionWithoutAReplyIsNotReportedAsFailed(t *testing.T) {
	n := healthy()
	n.setMembers(leads, "")
	b := newBrowser(t, lateNode{n})
	b.expect(504, "may still take effect", "POST", b.offer("transfer", "n2"), nil)
}
