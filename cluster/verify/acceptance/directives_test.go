package acceptance

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/health"
)

// directiveLines holds values of cluster-wide directives by name.
type directiveLines map[string]string

func (lines directiveLines) flags() (flags []string) {
	for name, value := range lines {
		flags = append(flags, "--"+name+"="+value)
	}
	return flags
}

// sampleTexts has sample values for those cluster-wide directives for which none can be derived from config.Table.
var sampleTexts = map[string][]string{
	"masteruser": {"ann", "bob", "eve"}, "script-hidden-commands": {"flushall", "flushdb", "keys"},
	"notify-keyspace-events": {"KEA", "Ex", "Kl"}, "bf-error-rate": {"0.02", "0.03", "0.04"},
	"once-window": {"1001 1000000", "1002 1000000", "1003 1000000"},
	"maxmemory":   {"1gb", "2gb", "3gb"},
}

// sampleLines returns the n-th sample value of every cluster-wide directive that a start proposes, which excludes
// masterauth. The samples with n = 0 differ from the defaults wherever a directive has a second value.
func sampleLines(t *testing.T, n int) directiveLines {
	var pairs []config.Pair
	for _, d := range config.Table() {
		values := sampleTexts[d.Name]
		if _, isRule := engine.DBOfLimitName(d.Name); isRule {
			values = []string{"1gb noeviction", "2gb allkeys-lru", "0 volatile-ttl"}
		}
		switch {
		case d.Is&config.Shared == 0 || d.Name == "masterauth":
			continue
		case values != nil:
		case d.Kind == config.Bool:
			values = []string{"yes", "no"}
		case d.Kind == config.Enum:
			values = d.Values
		case d.Kind == config.Int || d.Kind == config.Bytes:
			byDefault, _ := strconv.Atoi(d.Default) // The tests of package config check that the defaults parse.
			values = []string{strconv.Itoa(byDefault + 1), strconv.Itoa(byDefault + 2), strconv.Itoa(byDefault + 3)}
		default:
			t.Fatalf("sampleTexts needs three values of %s", d.Name)
		}
		afterDefault := slices.Index(values, d.Default) + 1
		pairs = append(pairs, config.Pair{Name: d.Name, Value: values[(afterDefault+n)%len(values)]})
	}
	_, lines, err := config.New().Split(pairs)
	if err != nil {
		t.Fatal(err)
	}
	return lines
}

func defaultLines() directiveLines {
	lines := directiveLines{}
	for _, p := range config.New().Shared() {
		lines[p.Name] = p.Value
	}
	return lines
}

// directiveModel predicts the values of cluster-wide directives by the rule in the manual, and compares real nodes with
// that prediction. Its times are step numbers.
type directiveModel struct {
	t      *testing.T
	now    int
	logged directiveLines      // the values in the cluster's log; all other directives have their defaults
	lostAt map[config.Pair]int // the last step at which a directive was changed away from a value
	nodes  []*harness.Node
	files  map[*harness.Node]directiveLines
	since  map[*harness.Node]int // the step at which each node was last started
}

func newDirectiveModel(t *testing.T) *directiveModel {
	return &directiveModel{t: t, logged: directiveLines{}, lostAt: map[config.Pair]int{},
		files: map[*harness.Node]directiveLines{}, since: map[*harness.Node]int{}}
}

func (m *directiveModel) set(name, value string) {
	if old, ok := m.logged[name]; ok && old != value {
		m.lostAt[config.Pair{Name: name, Value: old}] = m.now
	}
	m.logged[name] = value
}

// launch starts a node with the directives in file, and does not change the values that the model expects.
func (m *directiveModel) launch(n *harness.Node, file directiveLines, flags ...string) {
	m.launchWithoutWaiting(n, file, flags...)
	n.WaitReady()
}

// launchWithoutWaiting is launch for a node that cannot become ready until further nodes have started.
func (m *directiveModel) launchWithoutWaiting(n *harness.Node, file directiveLines, flags ...string) {
	n.Args = append(file.flags(), flags...)
	if !slices.Contains(m.nodes, n) {
		m.nodes = append(m.nodes, n)
	}
	m.files[n], m.since[n] = file, m.now
	n.Launch()
}

func (m *directiveModel) stop(n *harness.Node) {
	if err := n.Stop(); err != nil {
		m.t.Fatalf("%s: %v", n.Name, err)
	}
}

// restart restarts a node with the directives in file, and updates the model for the lines that differ from the node's
// previous file.
func (m *directiveModel) restart(n *harness.Node, file directiveLines) {
	m.stop(n)
	for name, byDefault := range defaultLines() {
		old, wasGiven := m.files[n][name]
		value, isGiven := file[name]
		isEdited := isGiven && (!wasGiven || value != old)
		if wasGiven && !isGiven && m.logged[name] == old {
			value, isEdited = byDefault, true
		}
		if isEdited && m.lostAt[config.Pair{Name: name, Value: value}] <= m.since[n] {
			m.set(name, value)
		}
	}
	m.launch(n, file)
}

func (m *directiveModel) command(n *harness.Node, lines directiveLines) {
	words := []string{"CONFIG", "SET"}
	for name, value := range lines {
		words = append(words, name, value)
		m.set(name, value)
	}
	if reply := harness.Do(m.t, n, words...); reply != "OK" {
		m.t.Fatalf("CONFIG SET at %s: %s", n.Name, reply)
	}
}

// check ends a step. It waits until every node has the values that the model expects, and reports exactly those lines
// of its configuration that differ from them.
func (m *directiveModel) check(step string) {
	m.t.Helper()
	want := defaultLines()
	maps.Copy(want, m.logged)
	for _, n := range m.nodes {
		n.WaitFor(n.Name+" to agree with the model after "+step, func() error { return m.compare(n, want) })
	}
	m.now++
}

func (m *directiveModel) compare(n *harness.Node, want directiveLines) error {
	conn, err := harness.Dial(n.Addr())
	if err != nil {
		return err
	}
	defer conn.Close()
	own := defaultLines()
	maps.Copy(own, m.files[n])
	var wantReported []string
	for _, name := range slices.Sorted(maps.Keys(want)) {
		reply, err := conn.Do("CONFIG", "GET", name)
		if err != nil || len(reply.Elems) != 2 || reply.Elems[1].Str != want[name] {
			return fmt.Errorf("%s is %v (%v), want %q", name, reply.Elems, err, want[name])
		}
		// The login of a migration belongs in no file, and only in-memory nodes need a line for a database's rule.
		_, isRule := engine.DBOfLimitName(name)
		needsNoLine := name == "masteruser" || isRule && !slices.Contains(n.Args, "--appendonly")
		if own[name] != want[name] && (own[name] != "" || !needsNoLine) {
			wantReported = append(wantReported, name)
		}
	}
	reply, err := conn.Do("RAFT", "STATUS")
	if err != nil {
		return err
	}
	nodes, err := health.Read(reply)
	at := slices.IndexFunc(nodes, func(other health.Node) bool { return other.Address == n.Addr() })
	if err != nil || at < 0 || nodes[at].ConfigDigest == "" {
		return fmt.Errorf("the node has not proposed its lines (%v)", err)
	}
	var differing [][3]string
	if text := nodes[at].DirectivesDiffer; text != "" {
		if err := json.Unmarshal([]byte(text), &differing); err != nil {
			return err
		}
	}
	var reported []string
	for _, d := range differing {
		reported = append(reported, d[0])
	}
	if !slices.Equal(reported, wantReported) {
		return fmt.Errorf("the status names %v, want %v", reported, wantReported)
	}
	return nil
}

func (m *directiveModel) cluster() *harness.Cluster { return harness.Start(m.t, 0).Of(m.nodes) }

// moveLeadership makes another node the leader.
func (m *directiveModel) moveLeadership() {
	c := m.cluster()
	c.WaitVoters(len(m.nodes))
	next := c.Followers()[0]
	harness.Do(m.t, next, "CONFIG", "SET", "leader-priority", "9")
	next.WaitFor("the leadership", func() error {
		if leader := c.Leader(); leader != next {
			return fmt.Errorf("%s leads", leader.Name)
		}
		return nil
	})
}

func TestEveryClusterWideDirectiveFollowsTheRule(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	first, second, third := sampleLines(t, 0), sampleLines(t, 1), sampleLines(t, 2)
	m := newDirectiveModel(t)
	a, b, c := harness.NewNode(t, "a"), harness.NewNode(t, "b"), harness.NewNode(t, "c")
	b.Join, c.Join = a.Addr(), a.Addr()
	m.launch(a, first)
	maps.Copy(m.logged, first)
	m.check("the bootstrap")
	m.launch(b, nil)
	m.launch(c, second)
	m.check("the joins")
	m.moveLeadership()
	m.check("a change of leader")
	m.command(b, third)
	m.check("a command")
	m.restart(a, first)
	m.check("a restart")
	m.restart(a, second)
	m.check("an edit")
	m.restart(b, third)
	m.check("a restart with a stale edit")
	m.restart(c, defaultLines())
	m.check("an edit to the defaults")
	m.restart(c, first)
	m.check("another edit")
	m.restart(c, nil)
	m.check("the removal of the lines")
	m.command(a, second)
	m.check("another command")

	backup := filepath.Join(t.TempDir(), "backup")
	command(t, a.Exe, "backup", "--from", a.Addr(), backup)
	restored := harness.NewNode(t, "restored")
	command(t, a.Exe, "restore", backup, "--dir", restored.Dir)
	m.nodes = nil
	m.launch(restored, third)
	m.check("a restore")
}

// An in-memory node does not remember its previous configuration, so it cannot detect an edit. A changed value
// therefore takes effect only when all nodes have restarted with it.
func TestEveryClusterWideDirectiveCanBeEditedInMemory(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	first, second := sampleLines(t, 0), sampleLines(t, 1)
	m, nodes := newDirectiveModel(t), alike(t, 3).Nodes
	for _, n := range nodes {
		m.nodes, m.files[n] = append(m.nodes, n), first
		n.Args = append(first.flags(), "--appendonly", "no")
		n.Launch()
	}
	maps.Copy(m.logged, first)
	m.check("the bootstrap")
	rollOut := func(file, want directiveLines) {
		for i, n := range nodes {
			m.cluster().WaitVoters(len(nodes))
			m.stop(n)
			m.launch(n, file, "--appendonly", "no")
			if i == len(nodes)-1 {
				maps.Copy(m.logged, want)
			}
			m.check("the restart of " + n.Name)
		}
	}
	rollOut(second, second)
	rollOut(first, first)
	m.command(nodes[0], second)
	rollOut(first, second)
}

// Version 0.6 kept most directives in each node's configuration instead of the log. Only the first node sets any
// directives here, and an upgrade that stops all nodes must make its values cluster-wide.
func TestEveryClusterWideDirectiveSurvivesAnUpgrade(t *testing.T) {
	tier.Slow(t)
	older := build(t, "3f2646fb")
	file, m, nodes := sampleLines(t, 0), newDirectiveModel(t), alike(t, 3).Nodes
	oldFile := maps.Clone(file)
	maps.DeleteFunc(oldFile, func(name, _ string) bool { return child.Command(older, "help", name).Run() != nil })
	if len(oldFile) < 45 {
		t.Fatalf("version 0.6 knows only %d of the directives", len(oldFile))
	}
	nodes[0].Args = oldFile.flags()
	for _, n := range nodes {
		n.Exe = older
		n.Launch()
	}
	m.nodes = nodes
	m.cluster().WaitReady()
	m.cluster().WaitVoters(len(nodes))
	stopTogether(t, nodes...)
	for i, n := range nodes {
		n.Exe = harness.Binary(t)
		m.launchWithoutWaiting(n, []directiveLines{file, nil, nil}[i])
	}
	m.cluster().WaitReady()
	maps.Copy(m.logged, file)
	// Where the nodes disagree on eviction, the upgrade chooses the values that evict no keys.
	m.logged["maxmemory"], m.logged["maxmemory-policy"] = "0", "noeviction"
	m.check("the upgrade")
	m.moveLeadership()
	m.check("a change of leader")
}
