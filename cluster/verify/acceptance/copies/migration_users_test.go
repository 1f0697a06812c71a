package copies

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// isPermitted reports whether a user with the password "word" may run a command.
func isPermitted(t *testing.T, addr, user, command string) bool {
	c := dial(t, addr)
	defer c.Close()
	ask(t, c, "AUTH", user, "word")
	return !strings.HasPrefix(replyOrError(t, c, strings.Fields(command)...).Str, "NOPERM")
}

// The same rules mean different things in Redis 6 and 7, so the source itself says what its users may do.
//
//ci:redis6
//ci:redis8
//ci:valkey
func TestCopiedUsersKeepTheirPermissions(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	source, target := startSingleRedis(t).primaries[0], startInMemory(t).Addr()
	users := map[string]string{
		"app":       "~* +@read +@write +@keyspace -@dangerous",
		"reader":    "~shop:* +@read +@connection",
		"publisher": "resetchannels &news +@pubsub",
		"operator":  "~* &* +@all -@keyspace",
		"worker":    "~* &* +@all -@connection -flushall",
	}
	for name, rules := range users {
		mustAsk(t, source, append([]string{"ACL", "SETUSER", name, "on", ">word"}, strings.Fields(rules)...)...)
	}
	mustAsk(t, source, "SET", "shop:1", "kept")

	wantTool(t, exitPublished, "migrate --cutover --max-pause 1m --copy-users "+source+" --to "+target)

	if got := mustAsk(t, target, "GET", "shop:1").Str; got != "kept" {
		t.Errorf("the key has the value %q", got)
	}
	commands := []string{
		"GET shop:1", "GET other", "SET other 1", "DEL other", "SELECT 1", "WAIT 0 1", "PING", "PUBLISH news 1",
		"PUBLISH other 1", "KEYS none", "CONFIG GET port", "FLUSHALL",
	}
	for name, rules := range users {
		for _, command := range commands {
			if got, want := isPermitted(t, target, name, command), isPermitted(t, source, name, command); got != want {
				t.Errorf("%s with %s: permitted is %v in the cluster, and %v at the source", command, rules, got, want)
			}
		}
	}
}
