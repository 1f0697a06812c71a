package web

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestConsoleAsksForUsersOnlyWithItsDetailsAndWhileTheyAreFew(t *testing.T) {
	for _, test := range []struct {
		path       string
		users      int
		wantsUsers bool
		want       string
	}{
		{"/console.json", 1, false, `null`},
		{"/console.json?details=1", 1, true, `"passwordsTexts":["1: 2 clients"]`},
		{"/console.json?details=1", usersMax + 1, false, `"hasTooManyUsers":true`},
	} {
		n := healthy()
		n.replies["RAFT STATUS"] = "*1\r\n" + bulks("id", "n1", "state", "up", "serving_reads", "ok",
			"usage_users", fmt.Sprint(test.users), "usage_of:shop", "connections=2,password=2:1")
		_, reply := newBrowser(t, n).do("GET", test.path, nil)
		got, err := json.Marshal(reply["usage"])
		if err != nil {
			t.Fatal(err)
		}
		if slices.Contains(n.ran, "RAFT STATUS USAGE") != test.wantsUsers || !strings.Contains(string(got), test.want) {
			t.Errorf("%s with %d users: ran %q, and got %s", test.path, test.users, n.ran, got)
		}
	}
}

func TestUsersWhoseNamesAreNotUTF8HaveTheirOwnLabels(t *testing.T) {
	c := make(collector, len(questions))
	for _, name := range []string{"a?", "a\xfe", "a\xff"} {
		c[0].Str += fmt.Sprintf("usage_of_%x:connections=1\r\n", name)
	}
	r := prometheus.NewRegistry()
	r.MustRegister(c)
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}

	var labels []string
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == "foxtail_user_connections" {
				labels = append(labels, m.GetLabel()[0].GetValue())
			}
		}
	}
	if want := []string{"a?", `a\xfe`, `a\xff`}; !slices.Equal(labels, want) {
		t.Errorf("got %q, want %q", labels, want)
	}
}
