package resp

import (
	"strconv"
	"strings"
)

// futureID begins the IDs of the stream s1. Its time lies in the future, so that "*" gives the same ID on both servers.
const futureID = "9000000000000-"

// consumeWithReferences makes several steps on a stream with two groups, by the commands and options of Redis 8.2 to
// 8.8. Only released entries are claimed by XREADGROUP, because the order of the others depends on the clock.
func (g *gen) consumeWithReferences(client int) []string {
	add := func(words ...string) {
		g.queue = append(g.queue, move{client: client, words: strings.Fields(strings.Join(words, " "))})
	}
	number := func(n int) string { return strconv.Itoa(g.r.IntN(n)) }
	id := func() string { return futureID + number(24) }
	for range 4 + g.r.IntN(20) {
		group, refs, ids := g.pick("g", "h"), g.pick("", "KEEPREF", "DELREF", "ACKED", "ACKED"), "IDS 2 "+id()+" "+id()
		trim := g.pick("MAXLEN "+number(30), "MAXLEN ~ "+number(30), "MINID "+id(),
			"MINID ~ "+id()+" LIMIT "+number(40))
		options := g.pick(refs+" "+ids, ids+" "+refs)
		switch g.r.IntN(16) {
		case 0:
			add("XGROUP", g.pick("CREATE", "CREATE", "SETID"), "s1", group, g.pick("0", "0", "$", id()),
				g.pick("", "", "ENTRIESREAD "+number(30)))
		case 1:
			add("XADD s1", g.pick("IDMPAUTO p", "IDMP "+g.pick("p", "q")+" "+number(4)), "* f", number(3))
		case 2:
			add(g.pick("XCFGSET s1 IDMP-MAXSIZE "+number(4), "XIDMPRECORD s1 r "+number(3)+" "+id()))
		case 3, 4, 5:
			add("XREADGROUP GROUP", group, g.pick("alice", "bob"), "COUNT", g.pick("1", "3", "9"),
				g.pick("", "CLAIM 100000"), "STREAMS s1 >")
		case 6:
			add("XACK s1", group, id(), id(), id(), id(), id(), id())
		case 7:
			add("XACKDEL s1", group, options)
		case 8:
			add("XDELEX s1", options)
		case 9, 10:
			add("XNACK s1", group, g.pick("SILENT", "FAIL", "FATAL"), ids, g.pick("", "", "FORCE", "RETRYCOUNT 5"))
		case 11:
			add(g.pick("XTRIM s1 "+trim+" "+refs, "XADD s1 "+refs+" "+trim+" "+futureID+"* f v"))
		case 12:
			add("XPENDING s1", group, "- + 100")
		case 13:
			add("XINFO", g.pick("STREAM", "GROUPS", "GROUPS"), "s1")
		case 14:
			add(g.pick("XCLAIM s1 "+group+" bob 0 "+id(), "XAUTOCLAIM s1 "+group+" bob 100000 - COUNT 2"))
		default:
			add("XADD s1", futureID+"* f v")
		}
	}
	return []string{"XADD", "s1", futureID + "*", "f", "v"}
}

// withoutNegativeLag replaces a negative lag, which Redis reports after a wrong ENTRIESREAD, by Foxtail's 0.
func (v reply) withoutNegativeLag() {
	for i := range v.sub {
		if i%2 == 1 && v.sub[i-1].text == "lag" && v.sub[i].kind == ':' && v.sub[i].text[0] == '-' {
			v.sub[i].text = "0"
		}
		v.sub[i].withoutNegativeLag()
	}
}
