package core

import (
	"strings"
	"testing"
)

// jsonWithoutAccess has a request for each JSON command that does not need read permission. P stands for the path.
var jsonWithoutAccess = map[string]string{
	"json.set": "JSON.SET w P 1", "json.merge": "JSON.MERGE w P 1", "json.mset": "JSON.MSET rw $[?@.a] 1 w P 1",
	"json.del": "JSON.DEL w P", "json.forget": "JSON.FORGET w P", "json.clear": "JSON.CLEAR w P",
	"json.strappend": `JSON.STRAPPEND w P "[?@]"`, "json.arrappend": "JSON.ARRAPPEND w P 1",
	"json.arrinsert": "JSON.ARRINSERT w P 0 1", "json.arrtrim": "JSON.ARRTRIM w P 0 1", "json.type": "JSON.TYPE w P",
	"json.strlen": "JSON.STRLEN w P", "json.arrlen": "JSON.ARRLEN w P", "json.objlen": "JSON.OBJLEN w P",
	"json.debug|memory": "JSON.DEBUG MEMORY w P",
}

// writerAt returns a node with the user "u", who may write the key w, and read and write the key rw.
func writerAt(t *testing.T, level int) *node {
	n := newNode(t)
	n.batch.SetUser("u", nil, []string{"on", "nopass", "%W~w", "~rw", "+@all"})
	n.batch.Command(0, args(`JSON.SET w $ {"pin":"4711"}`))
	n.batch.SetLevel(level)
	n.apply()
	return n
}

func TestJSONFiltersNeedReadPermission(t *testing.T) {
	n := writerAt(t, Level)
	paths := map[string]Denial{
		"$": Allowed, "$..pin[*]": Allowed, "$['[?@]']": Allowed, "pin": Allowed,
		`$[?(@=~"^47")]`: DeniedKey, "$..a[?@.b].c": DeniedKey, "a[?@>1]": DeniedKey, `match($.pin,"4.*")`: DeniedKey,
	}
	for _, cmd := range Commands() {
		if cmd.Flags&CatJSON == 0 || len(cmd.Keys) == 0 || cmd.Keys[0].Flags&KeyAccess != 0 {
			continue
		}
		line, known := jsonWithoutAccess[cmd.Name]
		if !known {
			t.Errorf("%s has no request in jsonWithoutAccess", cmd.Name)
			continue
		}
		for path, want := range paths {
			request := args(strings.Replace(line, " P", " "+path, 1))
			if got, _ := n.e.User("u").Check(0, cmd, request); got != want {
				t.Errorf("%s: denial %q, want %q", request, got, want)
			}
		}
	}
}

func TestJSONFiltersInScriptsNeedReadPermissionFromLevel5(t *testing.T) {
	for level, isDenied := range map[int]bool{4: false, 5: true} {
		n := writerAt(t, level)
		n.reply.out = nil
		n.batch.AsUser("u")
		n.batch.Command(0, args(`EVAL return(redis.call('json.type','w','$[?(@=~"^47")]')) 0`))
		n.batch.SetLevel(level)
		n.apply()
		if got := string(n.reply.out); strings.Contains(got, "No permissions to access a key") != isDenied ||
			strings.Contains(got, "string") == isDenied {
			t.Errorf("level %d: %q", level, got)
		}
	}
}
