package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// A node that is behind admits a request by outdated users. The change of users then comes first in the log.
func TestWriteAtLaggingNodeIsCheckedAgainstCurrentACL(t *testing.T) {
	large := strings.Repeat("x", 2*batchMaxDefault)
	for name, test := range map[string]struct {
		requests []string
		want     string // the last reply
	}{
		"command":        {[]string{"SET k 1"}, "-NOPERM"},
		"series":         {[]string{"SET k 1", "SET k 2", "SET k 3"}, "-NOPERM"},
		"blob":           {[]string{"SET k " + large[:200<<10]}, "-NOPERM"},
		"large command":  {[]string{"SET k " + large}, "-NOPERM"},
		"script":         {[]string{"EVAL return(redis.call('set','k',1)) 0"}, "-ERR ACL failure in script"},
		"transaction":    {[]string{"MULTI", "SET k 1", "EXEC"}, "-" + string(errDiscarded) + "NOPERM"},
		"session step":   {[]string{"MULTI", "INCR k", "PUBLISH c m", "EXEC"}, "-" + string(errDiscarded) + "NOPERM"},
		"blocking":       {[]string{"BLPOP k 0"}, "-NOPERM"},
		"change of user": {[]string{"ACL SETUSER intruder on"}, "-NOPERM"},
		"shared script":  {[]string{"SCRIPT FLUSH"}, "-NOPERM"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			admin, c := h.dial(), h.dial()
			admin.expect("+OK\r\n", "ACL", "SETUSER", "app", "on", "nopass", "~*", "&*", "+@all")
			c.expect("+OK\r\n", "AUTH", "app", "any")
			h.rep.atOnce = false
			for _, request := range test.requests {
				c.send(strings.Fields(request)...)
			}
			h.rest(c)

			var change engine.BatchWriter
			change.SetUser("app", nil, strings.Fields("-set -blpop -publish -acl -script"))
			h.rep.index++
			if err := h.rep.eng.Apply(h.rep.entry(change.Bytes()), h.srv.Foreign()); err != nil {
				t.Fatal(err)
			}
			h.rep.atOnce = true
			h.rest(c)

			replies := strings.Split(strings.TrimSpace(c.got()), "\r\n")
			if len(replies) != len(test.requests) || !strings.HasPrefix(replies[len(replies)-1], test.want) {
				t.Errorf("the replies are %q, want %d that end with %s", replies, len(test.requests), test.want)
			}
			admin.expect(":0\r\n", "EXISTS", "k")
			if h.rep.eng.User("intruder") != nil {
				t.Error("the refused request has created a user")
			}
			if log := admin.do("ACL", "LOG"); name != "script" && !strings.Contains(log, "\r\napp\r\n") {
				t.Errorf("ACL LOG lacks the refusal: %q", log)
			}
		})
	}
}
