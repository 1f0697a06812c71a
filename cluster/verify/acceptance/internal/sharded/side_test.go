package sharded

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
)

// password is the password of every user of the scripts but the default user, which accepts any password.
const password = "secret"

// The user limited may only read the keys with the tag c, and cannot use those with the tag d. All users may use the
// queues and the channels, because the script must know which calls block and which clients are subscribed.
var users = []command{
	{"ACL", "SETUSER", "app", "reset", "on", ">" + password, "~*", "&*", "+@all"},
	{"ACL", "SETUSER", "limited", "reset", "on", ">" + password, "~{a}*", "~{b}*", "%R~{c}*", "~queue*", "~doc*", "&*",
		"+@all", "-@dangerous", "+acl|setuser"},
}

var userNames = []string{"default", "app", "limited"}

// side has the connections of a script to one of the two clusters.
type side struct {
	cluster  *cluster
	admin    *conn
	conns    []*conn // conns[i] belongs to the actor with the index i.
	receiver receiver
	monitors map[*node]*monitor
	http     *http.Client
	// variables has the values that differ between the clusters, by the words that stand for them in the script.
	variables map[string]string
}

func onceSessionOf(user string) string { return "<session of " + user + ">" }

const receiverID = "<receiver>"

// newSide empties a cluster, and connects the actors of a script.
func newSide(c *cluster, s *script) *side {
	result := &side{cluster: c, conns: make([]*conn, len(s.actors)),
		monitors: map[*node]*monitor{},
		http:     &http.Client{Transport: &http.Transport{}, Timeout: *patience}, variables: map[string]string{}}
	admin := result.dial(s.adminNode)
	result.admin = admin
	setup := slices.Concat(users, []command{{"FLUSHALL"}, {"SCRIPT", "FLUSH"}, {"FUNCTION", "FLUSH"},
		{"CONFIG", "SET", "notify-keyspace-events", "KA"}})
	for _, done := range admin.run(setup...) {
		if string(done.reply.Str) != "OK" {
			c.t.Fatalf("%v: %v: %v", admin, done.command, done.reply)
		}
	}
	for _, user := range slices.Backward(userNames) {
		admin.must(login(user)...)
		result.variables[onceSessionOf(user)] = string(admin.must("ONCE", "NEW").Str)
	}

	for _, a := range s.actors {
		result.connect(a)
	}
	result.receiver = receiver{result.dial(s.actors[0].node)}
	result.variables[receiverID] = strconv.FormatInt(result.receiver.must("CLIENT", "ID").Int, 10)
	return result
}

func login(user string) []any { return []any{"AUTH", user, password} }

// node returns a node for any index, because the number of nodes varies.
func (s *side) node(index int) *node { return s.cluster.nodes[index%len(s.cluster.nodes)] }

func (s *side) dial(index int) *conn { return dial(s.cluster.t, s.node(index)) }

// connect gives an actor a new connection. The first actor stays at the node of the receiver, as REDIRECT requires.
func (s *side) connect(a *actor) {
	n := s.node(a.node)
	if old := s.conns[a.index]; old != nil && a.index == 0 {
		n = old.node
	}
	c := dial(s.cluster.t, n)
	s.conns[a.index] = c
	s.variables[a.id()] = fmt.Sprint(c.must("CLIENT", "ID").Int)
}

// bind returns the commands with this side's values in place of the variables.
func (s *side) bind(commands []command) []command {
	bound := slices.Clone(commands)
	for i, words := range commands {
		bound[i] = slices.Clone(words)
		for j, word := range words {
			if value, isVariable := s.variables[word]; isVariable {
				bound[i][j] = value
			}
		}
	}
	return bound
}

func (s *side) close() {
	for _, c := range append([]*conn{s.admin, s.receiver.conn}, s.conns...) {
		c.close()
	}
	for _, m := range s.monitors {
		m.close()
	}
	s.http.CloseIdleConnections()
	s.cluster.awaitBlockedCalls(0)
}
