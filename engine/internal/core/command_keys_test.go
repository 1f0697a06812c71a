package core

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/internal/cmdsyntax"
)

// touchedKeys is a Listener that records the keys of all events, and separately the keys of events that change data.
type touchedKeys struct{ all, changed []string }

func (l *touchedKeys) Event(ev Event) {
	l.all = append(l.all, string(ev.Key))
	if ev.Class != NotifyExpired {
		l.changed = append(l.changed, string(ev.Key))
	}
}

// wordsBySyntax appends random arguments that follow a command's syntax. Options appear in any order and number, and
// names are often option keywords, to provoke parsing mistakes.
func wordsBySyntax(r *rand.Rand, to []string, syntax []cmdsyntax.Arg, options []string) []string {
	var chosen []cmdsyntax.Arg
	for _, a := range syntax {
		times := 1
		if a.Optional {
			times = max(0, r.IntN(5)-2)
		} else if a.Multiple {
			times += r.IntN(2)
		}
		chosen = append(chosen, slices.Repeat([]cmdsyntax.Arg{a}, times)...)
	}
	for range len(chosen) {
		if i := r.IntN(len(chosen)); i > 0 && chosen[i].Optional && (chosen[i-1].Optional || chosen[i-1].Token != "") {
			chosen[i], chosen[i-1] = chosen[i-1], chosen[i]
		}
	}
	for _, a := range chosen {
		if a.Token != "" {
			to = append(to, a.Token)
		}
		switch {
		case a.Type == "pure-token":
		case a.Type == "block":
			to = wordsBySyntax(r, to, a.Args, options)
		case a.Type == "oneof":
			i := r.IntN(len(a.Args))
			to = wordsBySyntax(r, to, a.Args[i:i+1], options)
		case a.Type == "integer" || a.Type == "double" || a.Name == "id":
			to = append(to, []string{"1", "1", "2"}[r.IntN(3)])
		case len(options) > 0 && r.IntN(3) == 0:
			to = append(to, options[r.IntN(len(options))])
		default:
			to = append(to, string(rune('a'+r.IntN(8))))
		}
	}
	return to
}

// createKeyFor creates a key on which cmd does not stop early. The names become the members of a sorted set, or the
// consumer groups of a stream.
func createKeyFor(n *node, cmd *Command, key string, names []string) {
	switch cmd.Doc().Group {
	case "geo", "sorted-set":
		for _, name := range names {
			n.do(args("GEOADD " + key + " 1 1 " + name))
		}
	case "stream":
		for _, name := range names {
			n.do(args("XGROUP CREATE " + key + " " + name + " 0 MKSTREAM"))
		}
		n.do(args("XADD " + key + " 5 f v"))
	case "list", "generic":
		n.do(args("RPUSH " + key + " 1 2"))
	case "set":
		n.do(args("SADD " + key + " a b"))
	case "hash":
		n.do(args("HSET " + key + " a 1"))
	default:
		n.do(args("SET " + key + " 1"))
	}
}

// ACLs, sharding and client-side caching rely on a command's key specs. The test stores each argument of a command as a
// key. The keys that the specs do not report are expired, so that even reading one of them causes an event.
func TestCommandsAccessOnlyKeysInTheirKeySpecs(t *testing.T) {
	r := testRand(t)
	for _, cmd := range Commands() {
		if len(cmd.Keys) == 0 || cmd.Do == nil || cmd.Flags&CatScripting != 0 {
			continue
		}
		rounds := tier.Size(tier.Sample(4, 10), 40, 500)
		if cmd.Flags&MovableKeys != 0 {
			rounds *= 20
		}
		options := optionKeywords(cmd.Doc().Args, nil)
		for range rounds {
			line := wordsBySyntax(r, strings.Split(cmd.Name, "|"), cmd.Doc().Args, options)
			if cmd.ArityOK(len(line)) && !touchesOnlyItsKeys(t, cmd, line) {
				break
			}
		}
	}
}

func touchesOnlyItsKeys(t *testing.T, cmd *Command, line []string) bool {
	a := args(strings.Join(line, " "))
	var found, written []string
	for i := range cmd.Keys {
		first, last, step, ok := cmd.Keys[i].findKeyRange(a)
		for at := first; ok && at <= last; at += step {
			found = append(found, line[at])
			// As in Redis, XREADGROUP changes its key without needing write permission.
			if cmd.KeyFlags(i, a)&(KeyInsert|KeyUpdate|KeyDelete) != 0 || cmd.Name == "xreadgroup" {
				written = append(written, line[at])
			}
		}
	}
	n, names := newNode(t), slices.Compact(slices.Sorted(slices.Values(line)))
	for _, key := range names {
		if slices.Contains(found, key) {
			createKeyFor(n, cmd, key, names)
		} else {
			n.do(args("SET " + key + " 1 PX 1"))
		}
	}
	var heard touchedKeys
	n.e.Listen(&heard)
	later := n.nowMs + 10
	c := Call{Reply: Discard, Args: a, e: n.e, cmd: cmd, nowMs: later, ttlBaseMs: later, expiredUpToMs: later,
		applying: true}
	c.run()
	for _, key := range heard.all {
		if !slices.Contains(found, key) || slices.Contains(heard.changed, key) && !slices.Contains(written, key) {
			t.Errorf("%s touches %s and changes %q; its row finds %q, and for writes %q", line, key, heard.changed,
				found, written)
			return false
		}
	}
	return true
}

func TestKeySpecsHandleRepeatedAndAmbiguousOptions(t *testing.T) {
	for _, test := range []struct{ line, now, before4 string }{
		{"GEORADIUS a 1 1 1 m STORE b STORE c", "a c", "a b"},
		{"GEORADIUS a 1 1 1 m STOREDIST b COUNT 1 store c", "a c", "a c b"},
		{"GEORADIUSBYMEMBER a store 1 m STORE storedist ASC", "a storedist", "a storedist ASC"},
		{"XREADGROUP COUNT 1 GROUP streams c NOACK STREAMS a >", "a", "c NOACK"},
		{"XREADGROUP NOACK GROUP g streams STREAMS a streams > >", "a streams", "STREAMS a"},
		{"SORT a STORE b STORE c", "a c", "a c"},
	} {
		a := args(test.line)
		for level, want := range map[int]string{Level: test.now, 3: test.before4} {
			keys, _ := Lookup(a[0]).withKeySpecsOfLevel(level).KeysOf(a, nil)
			if string(bytes.Join(keys, []byte(" "))) != want {
				t.Errorf("level %d: %s: %q, want %s", level, test.line, keys, want)
			}
		}
	}
}
