package backup

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

func TestLogNamesUsersOnlyOnRequest(t *testing.T) {
	words := func(line string) [][]byte { return bytes.Fields([]byte(line)) }
	permit := func(user string) *engine.Permit {
		return &engine.Permit{Identity: engine.Identity{User: user, Born: 300}, Revision: 400}
	}
	var batch engine.BatchWriter
	batch.Command(0, words("DEL replicated"))
	batch.Admit(permit("shop"))
	batch.Command(0, words("DEL a"))
	batch.AsUser("shop")
	batch.Command(0, words("EVAL s 0"))
	batch.Exec(1, nil, []engine.Queued{{DB: 1, Args: words("DEL b")}})
	batch.Admit(permit("default"))
	batch.Command(0, words("DEL c"))
	batch.Admit(permit("admin"))
	batch.Request(&engine.Command{Name: "acl|setuser"}, nil)
	batch.SetUser("blog", nil, []string{"off"})
	batch.SetSettings(map[string]string{"maxmemory": "5"}) // the node's own change, as at its start

	for showUsers, want := range map[bool][]string{
		false: {
			`DEL "replicated"`,
			`DEL "a"`,
			`[user shop] EVAL "s" "0"`,
			`[db 1] [MULTI] DEL "b"`,
			`DEL "c"`,
			`ACL "SETUSER" "blog" "off"`,
			`CONFIG "SET" "maxmemory" "5"`,
		},
		true: {
			`DEL "replicated"`,
			`[user shop] DEL "a"`,
			`[user shop] EVAL "s" "0"`,
			`[db 1] [user shop] [MULTI] DEL "b"`,
			`[user default] DEL "c"`,
			`[user admin] ACL "SETUSER" "blog" "off"`,
			`CONFIG "SET" "maxmemory" "5"`,
		},
	} {
		var out strings.Builder
		p := printer{out: &out, showUsers: showUsers}
		if err := p.Apply([]cluster.Entry{{Index: 8, Data: batch.Bytes()}}); err != nil {
			t.Fatal(err)
		}
		got := listedCommands(out.String())
		if !slices.Equal(got, want) {
			t.Errorf("with showUsers %v, foxtail log prints\n%q, want\n%q", showUsers, got, want)
		}
	}
}
