package cmddocs

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/cmdsyntax"
)

// showArgs formats each argument as name:type, followed by its other attributes.
func showArgs(args []cmdsyntax.Arg) string {
	var all []string
	for _, a := range args {
		s := a.Name + ":" + a.Type
		for _, fact := range []struct {
			holds bool
			text  string
		}{{a.Token != "", " token=" + a.Token}, {a.Since != "", " since=" + a.Since},
			{a.DeprecatedSince != "", " until=" + a.DeprecatedSince},
			{a.Optional, " optional"}, {a.Multiple, " multiple"}, {a.MultipleToken, " multiple_token"},
			{len(a.Args) > 0, "(" + showArgs(a.Args) + ")"}} {
			if fact.holds {
				s += fact.text
			}
		}
		all = append(all, s)
	}
	return strings.Join(all, ", ")
}

func TestSyntax(t *testing.T) {
	terms := map[string]string{"key": "key", "count": "integer", "<NX": "condition", "{TO": "target", "CH": "change"}
	for _, test := range []struct{ syntax, want string }{
		{"key member", "key:key, member:string"},
		{"key score(double)", "key:key, score:double"},
		{"[count]", "count:integer optional"},
		{"[COUNT count] [ANY] CH",
			"count:integer token=COUNT optional, any:pure-token token=ANY optional, change:pure-token token=CH"},
		{"key [key ...]", "key:key multiple"},
		{"[key [key ...]]", "key:key optional multiple"},
		{"a b [a b ...]", "a_b:block multiple(a:string, b:string)"},
		{"key a b [a b ...]", "key:key, a_b:block multiple(a:string, b:string)"},
		{"[GET key [GET key ...]]", "key:key token=GET optional multiple multiple_token"},
		{"WEIGHTS a [a ...]", "a:string token=WEIGHTS multiple"},
		{"[NX | XX]", "condition:oneof optional(nx:pure-token token=NX, xx:pure-token token=XX)"},
		{"<a b | C>(name)", "name:oneof(a_b:block(a:string, b:string), c:pure-token token=C)"},
		{"[LIMIT {a count}]", "a_count:block token=LIMIT optional(a:string, count:integer)"},
		{"[TO {a [B]}]", "target:block token=TO optional(a:string, b:pure-token token=B optional)"},
		{"[<A | B> ...]", "a_b:oneof optional multiple(a:pure-token token=A, b:pure-token token=B)"},
	} {
		if got := showArgs(cmdsyntax.Parse(test.syntax, terms)); got != test.want {
			t.Errorf("%s\n got %s\nwant %s", test.syntax, got, test.want)
		}
	}
}

func TestReadDocs(t *testing.T) {
	set := readDocs(`How to read this.

## first

BOX ...
    Holds things.
    since 1.0.0
    help 1.2.0

BOX PUT key [A | B] [{c d}]
    Puts a thing into
        the box.
    since 1.0.0, O(N) for N things
    1.1.0 + A B
    1.2.0 - key
    1.3.0 Is slower.
    2.0.0 replaced by ` + "`BAG`" + `
    tips x y
    keys One.

## terms

key key
`)
	var names []string
	for _, d := range set.list {
		names = append(names, d.Name)
	}
	if got := strings.Join(names, " "); got != "box box|help box|put" {
		t.Fatalf("entries: %s", got)
	}
	d := set.byName["box|put"]
	got := strings.Join([]string{d.Group, d.Syntax, d.Summary, d.Since, d.Complexity, d.DeprecatedSince, d.ReplacedBy,
		strings.Join(d.Tips, "+"), d.KeyNotes[0]}, "; ")
	want := "first; BOX PUT key [A | B] [c d]; Puts a thing into the box.; 1.0.0; O(N) for N things; 2.0.0; `BAG`; " +
		"x+y; One."
	if got != want {
		t.Errorf("entry\n got %s\nwant %s", got, want)
	}
	want = "key:key until=1.2.0, a_b:oneof since=1.1.0 optional(a:pure-token token=A, b:pure-token token=B), " +
		"c_d:block optional(c:string, d:string)"
	if got := showArgs(d.Args); got != want {
		t.Errorf("arguments\n got %s\nwant %s", got, want)
	}
	want = "1.1.0 New: `A`, `B`; 1.2.0 Deprecated: `key`; 1.3.0 Is slower."
	var history []string
	for _, h := range d.History {
		history = append(history, h[0]+" "+h[1])
	}
	if got := strings.Join(history, "; "); got != want {
		t.Errorf("history\n got %s\nwant %s", got, want)
	}
}

func TestHelp(t *testing.T) {
	for _, test := range []struct{ topic, begins, has string }{
		{"SET", "SET key value [NX | XX", "\n    2.6.12  New: NX, XX, EX, PX\n"},
		{"getset", "GETSET key value\n    ", "\n    6.2.0   Deprecated: use SET with GET\n"},
		{"config get", "CONFIG GET parameter [parameter ...]\n    ", "\n    Since   2.0.0\n"},
		{"xgroup", "XGROUP ...\n    ", "\n    XGROUP DESTROY key groupname\n"},
		{"raft", "RAFT ...\n    ", "\n    RAFT INFO [pattern]\n    RAFT LEADER\n    RAFT SERVER "},
		{"commands", "string\n    SET GET ", "\ncluster\n    ASKING "},
	} {
		got := Help(strings.Fields(test.topic))
		if !strings.HasPrefix(got, test.begins) || !strings.Contains(got, test.has) {
			t.Errorf("help %s:\n%s", test.topic, got)
		}
		for line := range strings.Lines(got) {
			if len(line) > 90 {
				t.Errorf("help %s: a long line: %s", test.topic, line)
			}
		}
	}
	if got := Help([]string{"nosuch"}); got != "" {
		t.Errorf("help nosuch: %s", got)
	}
}
