package copies

import (
	"cmp"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// Each fake source server lists no databases in INFO, but has one key in database 1. The import must either copy that
// key or fail with an explanation.
func TestImportFromUnusualServerIsCompleteOrFails(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	n := startInMemory(t)
	do(t, n, "SET", "sample", "v")
	bulk := func(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }
	payload := bulk(do(t, n, "DUMP", "sample"))

	for _, tc := range []struct {
		info, dump string
		code       int
		text       string
	}{
		{"sentinel_masters:1\r\n", payload, 1, "is a Sentinel"},
		{"loading:1\r\n", payload, 1, "still loading"},
		{"master_link_status:down\r\n", payload, 1, "without a connection to its primary"},
		{"number_of_libraries:1\r\n", payload, 1, "the code of the functions"},
		{"", "$-1\r\n", 1, "replies nil to DUMP"},
		{"", payload, 0, ": 1"},
	} {
		var selected atomic.Value
		from := mockRedis(t, func(args []client.Value) string {
			switch name := args[0].Str; {
			case name == "SELECT" && args[1].Str != "2":
				selected.Store(args[1].Str)
				return "+OK\r\n"
			case name == "SCAN" && selected.Load() == "1":
				return "*2\r\n+0\r\n*1\r\n+k\r\n"
			}
			replies := map[string]string{"INFO": bulk(tc.info), "SCAN": "*2\r\n+0\r\n*0\r\n", "TYPE": "+string\r\n",
				"DUMP": tc.dump, "PEXPIRETIME": ":-1\r\n"}
			return cmp.Or(replies[args[0].Str], "-ERR unknown command\r\n")
		})
		wantTool(t, tc.code, "import --to "+n.Addr()+" "+from, tc.text)
		wantTool(t, tc.code, "import --verify --to "+n.Addr()+" "+from, tc.text)
	}

	if got := ask(t, dialDatabase(t, n, 1), "GET", "k"); got != "v" {
		t.Errorf("the key of the unlisted database is %q, want v", got)
	}
	wantTool(t, 0, "import --to "+n.Addr()+" "+emptyRedis(t), "keys: 0")
}

func TestVerifyReportsExtraKeysAndFunctions(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	from, to := startInMemory(t), startInMemory(t)
	verify := "import --verify --to " + to.Addr() + " redis://" + from.Addr()

	do(t, from, "SET", "both", "1")
	do(t, to, "MSET", "both", "1", "old", "1")
	ask(t, dialDatabase(t, to, 3), "SET", "both", "1")
	wantTool(t, 0, verify, `key "old" in database 0 is only`, `key "both" in database 3 is only`, "cluster: 2 keys")
	wantTool(t, 0, verify+"/0", "cluster: 1 keys")

	const library = "#!lua name=l\nredis.register_function('f', function() end)"
	do(t, from, "FUNCTION", "LOAD", library)
	wantTool(t, 1, verify, `library "l" is missing`)
	do(t, to, "FUNCTION", "LOAD", library+" -- older")
	wantTool(t, 1, verify, `library "l" has different code`)
	do(t, to, "FUNCTION", "LOAD", "REPLACE", library)
	wantTool(t, 0, verify, "the same: 2; different: 0")
}
