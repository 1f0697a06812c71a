package report

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// releasedFormats has a value of each format, as other versions write and read it.
var releasedFormats = []struct {
	name, text string
	read       func(m Member) any
	want       any
}{
	{"lag", "0", func(m Member) any { return m.Lag }, Some[int64](0)},
	{"aof_enabled", "0", func(m Member) any { return m.AOFEnabled }, Some(false)},
	{"unreached", "", func(m Member) any { return m.Unreached }, []string{}},
	{"slots", "0-9,20-29", func(m Member) any { return m.Slots }, []string{"0-9", "20-29"}},
	{"shards_lost", "2 3", func(m Member) any { return m.ShardsLost }, []int64{2, 3}},
	{"databases_unserved", "database 1, database 2", func(m Member) any { return m.Unserved.Names },
		[]string{"database 1", "database 2"}},
	{"losses", "recovery:1:5 unsynced:2:6", func(m Member) any { return m.Losses },
		[]Loss{{"recovery", 1, 5}, {"unsynced", 2, 6}}},
	{"clocks_wrong_ms", "1:-7+3:8", func(m Member) any { return m.ClocksWrong }, []ClockOffset{{1, -7}, {3, 8}}},
	{"serving_shard_2", "reads=ok,writes=busy", func(m Member) any { return m.ServingShards[2] }, Route{Serves, "busy"}},
	{"work_0", "done=2,total=8,unit=keys,seconds=1,what=a, b=c", func(m Member) any { return m.Work[0] },
		Work{2, 8, "keys", 1, "a, b=c"}},
	{"database_3", "keys=1,bytes=2,maxmemory=3,policy=noeviction,full=1,hits=4,misses=5,evicted=6,rule=1,unevictable=7",
		func(m Member) any { return m.Databases[3] },
		nodestatus.DatabaseUsage{Keys: 1, Bytes: 2, Maxmemory: 3, Policy: "noeviction", IsFull: true, Hits: 4, Misses: 5,
			Evicted: 6, HasRule: true, Unevictable: 7}},
	{"tls_ca_cert_due", "ca.pem", func(m Member) any { return m.CertificatesDue["ca"] }, "ca.pem"},
	{"usage_of:a*", "connections=1,commands=2,bytes_in=3,bytes_out=4", func(m Member) any { return m.Users.ByName()["a*"] },
		nodestatus.UserUsage{Connections: 1, Commands: 2, BytesIn: 3, BytesOut: 4}},
	{"raft_group_0", "term=3,leader=0,commit=9,voters=1+2,leaderless=0,lacks=1",
		func(m Member) any { return m.Groups[0] },
		Group{Term: 3, Commit: 9, Voters: []Voter{{Number: 1}, {Number: 2}}, LeaderlessSeconds: Some[int64](0), MayLack: true}},
	{"raft_group_1", "term=3,leader=1,commit=9,voters=1:9:0,leaving=2:4:7:silent:other",
		func(m Member) any { return m.Groups[1] },
		Group{Term: 3, Leader: 1, Commit: 9, Voters: []Voter{{1, true, 9, 0, false, false}},
			Leaving: []Voter{{2, true, 4, 7, true, true}}}},
	{"database_of_a_later_version", "x", func(m Member) any { return m.Unknown["database_of_a_later_version"] }, "x"},
}

func asMap(fields []string) map[string]string {
	m := map[string]string{}
	for pair := range slices.Chunk(fields, 2) {
		m[pair[0]] = pair[1]
	}
	return m
}

func TestValuesKeepTheirFormats(t *testing.T) {
	for _, c := range releasedFormats {
		m := ParseMember([]string{"state", "up", "address", "a:1", c.name, c.text})
		if got := c.read(m); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s is read as %#v, want %#v", c.name, got, c.want)
		}
		if got, isSent := asMap(m.Fields())[c.name]; !isSent || got != c.text {
			t.Errorf("%s is written as %q (sent: %t), want %q", c.name, got, isSent, c.text)
		}
	}
}

func TestMemberThatHasNotRepliedHasNoFigures(t *testing.T) {
	m := Member{ID: "id", State: Down, Address: "a:1", Role: "learner", Number: 2, Launch: "{}"}
	want := map[string]string{
		"id": "id", "state": "down", "address": "a:1", "role": "learner", "voter": "0", "number": "2", "launch": "{}",
	}
	if got := asMap(m.Fields()); !maps.Equal(got, want) {
		t.Errorf("the fields are %v, want %v", got, want)
	}
}

func TestReportOfThePreviousReleaseGainsNoFigures(t *testing.T) {
	n := ParseNode([]string{
		"raft_peer0", "id=b,addr=b:1,role=leader,active=1,match=0,lag=unknown,fsync_mean_usec=0,level=15,memory=0",
		"raft_peer0_trouble", "text", "raft_peer_down_seconds:c", "4", "level_next", "16",
	})
	if want := (Peer{ID: "b", Address: "b:1", IsActive: true}); n.Peers[0] != want || n.PeerDownSeconds["c"] != 4 {
		t.Errorf("the peers are %+v, and down for %v", n.Peers, n.PeerDownSeconds)
	}
	if want := map[string]string{"level_next": "16"}; !maps.Equal(n.Unknown, want) {
		t.Errorf("the fields that are passed on are %v, want %v", n.Unknown, want)
	}
	for _, name := range []string{"raft_level", "usage_users"} {
		if value, isSent := asMap(n.Fields())[name]; isSent {
			t.Errorf("%s is %q, although the node has not reported it", name, value)
		}
	}
}

// assignedNames returns the names of the fields that are set in those files of package resp that import this package.
func assignedNames(t *testing.T) map[string]bool {
	files, err := filepath.Glob("../../../resp/*.go")
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, name := range append(files, "../../../resp/internal/history/events.go") {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		isReport := func(i *ast.ImportSpec) bool { return strings.HasSuffix(i.Path.Value, `/report"`) }
		if strings.HasSuffix(name, "_test.go") || !slices.ContainsFunc(file.Imports, isReport) {
			continue
		}

		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.KeyValueExpr:
				if key, ok := n.Key.(*ast.Ident); ok {
					names[key.Name] = true
				}
			case *ast.AssignStmt:
				for _, target := range n.Lhs {
					if selector, ok := target.(*ast.SelectorExpr); ok {
						names[selector.Sel.Name] = true
					}
				}
			}
		}
	}
	return names
}

// A field that no node sets would look like a zero to every reader.
func TestNodesSetEveryField(t *testing.T) {
	assigned := assignedNames(t)
	for f := range reflect.TypeFor[nodestatus.JoinTrouble]().Fields() { // Package cluster fills this struct.
		assigned[f.Name] = assigned["Join"]
	}
	for _, value := range []any{Member{}, Node{}, Peer{}, Route{}, Group{}, Work{}} {
		typ := reflect.TypeOf(value)
		for _, s := range layoutOf(typ).slots {
			if name := typ.FieldByIndex(s.index).Name; !assigned[name] && name != "Unknown" {
				t.Errorf("package resp never sets %s.%s (%s)", typ.Name(), name, s.name)
			}
		}
	}
}

// fill gives every part of v a value that is not zero, and fails for a kind that the codec lacks.
func fill(t *testing.T, v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("text")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(7)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(t, v.Index(0))
		fill(t, v.Index(1))
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(t, key)
		fill(t, value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		for f, value := range v.Fields() {
			if f.Tag.Get("wire") != "-" {
				fill(t, value)
			}
		}
	default:
		t.Errorf("the codec cannot write the type %s", v.Type())
	}
}

// Many fields are sent only during a rare fault, which must not be the first time that the codec meets them.
func TestEveryFieldSurvivesTheWire(t *testing.T) {
	var n Node
	fill(t, reflect.ValueOf(&n).Elem())
	if got := ParseNode(n.Fields()); !reflect.DeepEqual(*got, n) {
		t.Errorf("got  %+v\nwant %+v", *got, n)
	}

	var m Member
	fill(t, reflect.ValueOf(&m).Elem())
	m.State = Up
	if got := ParseMember(m.Fields()); !reflect.DeepEqual(got, m) {
		t.Errorf("got  %+v\nwant %+v", got, m)
	}
}

func TestUnknownFiguresOfADatabaseAreSkipped(t *testing.T) {
	if got := Parse[nodestatus.DatabaseUsage]("later=9,keys=1,bytes=x"); got != (nodestatus.DatabaseUsage{Keys: 1}) {
		t.Errorf("got %+v", got)
	}
}

func FuzzParseMember(f *testing.F) {
	for _, c := range releasedFormats {
		f.Add(c.name, c.text)
	}
	f.Add("lag", "99999999999999999999")
	f.Fuzz(func(t *testing.T, name, text string) {
		first := ParseMember([]string{"state", "up", "address", "a:1", name, text})
		second := ParseMember(first.Fields())
		if !slices.Equal(first.Fields(), second.Fields()) {
			t.Errorf("%q becomes %q", first.Fields(), second.Fields())
		}
	})
}
