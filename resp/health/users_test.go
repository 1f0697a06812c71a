package health

import (
	"fmt"
	"strings"
	"testing"
)

// The findings on users and files name their nodes and a remedy, and leave the exit code of foxtail status at 0.
func TestUserFindingsAreOnlyNotices(t *testing.T) {
	for _, test := range []struct{ field, kind, texts string }{
		{"users_without_password=default", "no-password", "reach fox2 can log in as: default|CONFIG SET requirepass"},
		{"users_without_password=default", "no-password", `requirepass "${PASSWORD:?}"`},
		{"users_without_password=app", "no-password", `log in as: app|"${ACL_USER:?}" resetpass '>'"${PASSWORD:?}"`},
		{"users_differ_from=requirepass", "requirepass-differs", "requirepass of fox2 differs|needs no restart"},
		{"users_differ_from=aclfile", "aclfile-differs", "aclfile of fox2 differs|-h fox2.example.org ACL LOAD|ACL LIST"},
		{"users_differ_from=user", "user-differs",
			"user lines of fox2 differ|ACL SETUSER, after the rule reset|ACL LIST"},
		{`directives_differ=[["maxmemory","5","0"]]`, "directive-differs", "maxmemory of fox2 differs|SET maxmemory 5"},
		{`directives_differ=[["maxmemory","0","5"]]`, "directive-differs", "its default of 0|set maxmemory to 5"},
		{`directives_differ=[["masterauth","x","x"]]`, "directive-differs", `SET masterauth "${PASSWORD:?}"`},
		{`directives_differ=[["masterauth","","x"]]`, "directive-differs", `in clear text|CONFIG SET masterauth ""`},
	} {
		r := judged(t, up, up+test.field, up)
		if r.Level != Well || len(r.Troubles) != 1 || r.Troubles[0].Kind != Kind(test.kind) {
			t.Errorf("%s: got level %v and %v, want level well and %s", test.field, r.Level, r.Troubles, test.kind)
			continue
		}
		for text := range strings.SplitSeq(test.texts, "|") {
			if got := fmt.Sprint(r.Troubles[0]); !strings.Contains(got, text) {
				t.Errorf("%s: got %s, want %q in it", test.field, got, text)
			}
		}
	}
}
