package resp

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// largeGen makes commands for a comparison with another Foxtail binary. It excludes nothing for being random or
// unordered, and it also works on values beyond the packed encodings.
type largeGen struct {
	*gen
	node *oracle
}

// ofTheNode lists the commands of the engine whose replies describe a process, and those that only nodes may send.
var ofTheNode = []string{
	"function|stats", "function|kill", "script|kill", "script|debug", "ft.info", "vinfo", "ft._relay", "ft._relaywrite",
}

func newLargeGen(r *rand.Rand, node *oracle) *largeGen {
	g := &gen{r: r, server: node.product, blocked: func(int) bool { return false }}
	g.typeOf = func(_ int, key string) string { return strings.Trim(node.do("TYPE", key), "+\r\n") }
	g.multi[0] = true // so that it makes blocking commands
	for _, c := range engine.Commands() {
		if c.Do == nil || c.Flags&engine.Admin != 0 || slices.Contains(ofTheNode, c.Name) ||
			strings.HasSuffix(c.Name, "|help") || !node.documents(c, c.Name) {
			continue
		}
		g.commands = append(g.commands, c)
		if !rare[c.Name] && largeKeys[c.Doc().Group] != "" {
			g.commands = append(g.commands, slices.Repeat([]*engine.Command{c}, 7)...)
		}
	}
	return &largeGen{g, node}
}

// largeKeys has the placeholders of the keys with large values, by command group.
var largeKeys = map[string]string{
	"string": "B", "bitmap": "B", "hyperloglog": "P", "hash": "H", "list": "L", "set": "S", "sorted-set": "Z",
	"geo": "G", "stream": "X", "generic": "A",
}

// largeCommands are well-formed commands with much work. A word of one letter is a placeholder (see word), a word with
// bars is a choice, and the words after * are repeated up to 3000 times. Ranges by member have a key with equal
// scores, because their result is undefined for any other.
var largeCommands = []string{
	"SET B b", "APPEND B b", "SETRANGE B o b", "SETBIT B o 0|1", "BITCOUNT B i i BYTE|BIT", "BITCOUNT B",
	"BITPOS B 0|1 i i BYTE|BIT", "BITPOS B 0|1", "BITOP AND|OR|XOR|DIFF|DIFF1|ANDOR|ONE B B B", "BITOP NOT B B",
	"BITOP AND|OR|XOR|DIFF|ONE B B B B", "BITFIELD B INCRBY u13|i64|u8 o i GET i7|u63 o", "GETRANGE B i i",
	"PFADD P * r", "PFADD P * r", "PFADD P r", "PFCOUNT P", "PFCOUNT P P", "PFMERGE P P P", "GET P", "DEL P",
	"HSET H * m v", "HSET H * m n", "HDEL H * m", "HMGET H * m", "HGETALL|HKEYS|HVALS H", "HINCRBY H m i",
	"HRANDFIELD H i WITHVALUES", "HSCAN H 0 COUNT c", "HPEXPIRE H 20|90000 FIELDS 3 m m m",
	"RPUSH|LPUSH L * m", "RPUSH L * n", "RPUSH L * v", "LRANGE L i i", "LINDEX L i", "LSET L i v", "LTRIM L 2 i",
	"LINSERT L BEFORE|AFTER m v", "LREM L i m", "LPOS L m RANK 1|-1|2 COUNT 0|2", "LPOP|RPOP L c",
	"SORT L|S|Z", "SORT L|S|Z ALPHA DESC|ASC LIMIT c c", "SORT L|S|Z ALPHA STORE L", "SORT L|S DESC LIMIT 0 c",
	"SORT L|S BY w*|nosort GET # GET w*", "SORT L|S BY w* ALPHA", "MSET * w n",
	"SADD S * m", "SADD S * n", "SREM S * m", "SREM S * n", "SMEMBERS S", "SPOP S c", "SRANDMEMBER S i",
	"SINTER|SUNION|SDIFF S S", "SINTERSTORE|SUNIONSTORE|SDIFFSTORE S S S", "SUNION|SDIFF|SINTER S S S",
	"SINTERCARD|SUNIONCARD|SDIFFCARD 2 S S LIMIT c", "SSCAN S 0 COUNT c", "SPEXPIRE S 20|90000 MEMBERS 2 m n",
	"ZADD Z * s m", "ZADD Z * 0 m", "ZADD Z GT|LT|NX|XX CH * s m", "ZREM Z * m", "ZINCRBY Z s m", "ZRANK|ZREVRANK Z m",
	"ZRANGE|ZREVRANGE Z i i WITHSCORES", "ZRANGEBYSCORE Z s s WITHSCORES LIMIT c c", "ZCOUNT Z s s",
	"ZADD lex * 0 m", "ZREMRANGEBYLEX lex [f1|(f3 [f4|+", "ZRANGEBYLEX lex [f1|- (f5|+ LIMIT c c",
	"ZLEXCOUNT lex [f2|- [f7|+",
	"ZRANGESTORE Z Z i i", "ZRANGESTORE Z Z s s BYSCORE REV LIMIT 0 c",
	"ZREMRANGEBYRANK Z i i", "ZREMRANGEBYSCORE Z s s", "ZPOPMIN|ZPOPMAX Z c", "ZRANDMEMBER Z i WITHSCORES",
	"ZUNIONSTORE|ZINTERSTORE Z 2 Z Z|S WEIGHTS s s AGGREGATE SUM|MIN|MAX", "ZUNIONSTORE|ZINTERSTORE|ZDIFFSTORE Z 2 Z Z",
	"ZUNION|ZINTER|ZDIFF 3 Z Z|S Z WITHSCORES", "ZINTERCARD 2 Z Z", "ZSCAN Z 0 COUNT c",
	"GEOADD G * x y m", "GEOSEARCH G FROMLONLAT x y BYRADIUS c km ASC|DESC WITHDIST WITHCOORD WITHHASH",
	"GEOSEARCH G FROMMEMBER m BYBOX c c km COUNT c ANY|ASC|DESC", "GEORADIUS G x y c km|mi", "GEODIST G m m",
	"GEOSEARCHSTORE G|Z G FROMLONLAT x y BYRADIUS c km", "GEOSEARCHSTORE Z G FROMLONLAT x y BYBOX c c km STOREDIST",
	"GEOPOS|GEOHASH G m m m", "EVAL fillStream 1 X c v", "XADD X MAXLEN ~|= c e m v", "XRANGE X - + COUNT c",
	"XREVRANGE X + - COUNT c", "XTRIM X MAXLEN ~|= c", "XGROUP CREATE X g 0", "XPENDING X g - + c",
	"XREADGROUP GROUP g alice|bob COUNT c STREAMS X >|0", "XAUTOCLAIM X g bob 0 0 COUNT c", "XINFO STREAM X FULL",
	"EVAL thinStream 1 X c XACK|XDEL", "DUMP A", "DUMP A", "OBJECT ENCODING A", "MEMORY USAGE A", "MEMORY USAGE A",
	"COPY A copy REPLACE", "RESTORE copy 0 d REPLACE", "DUMP copy", "MEMORY USAGE copy", "OBJECT ENCODING copy",
	"PEXPIRE A 20|90000", "DEL A", "SCAN 0 MATCH w1*|*1|?[0-2] COUNT c", "RANDOMKEY", "FCALL count|peek 1 counter",
}

var largeScripts = map[string]string{
	"fillStream": `for i = 1, tonumber(ARGV[1]) do redis.call('XADD', KEYS[1], '*', 'f' .. i % 50, ARGV[2]) end`,
	"thinStream": `for i, e in ipairs(redis.call('XRANGE', KEYS[1], '-', '+', 'COUNT', ARGV[1])) do
		if i % 3 == 0 and ARGV[2] == 'XDEL' then redis.call('XDEL', KEYS[1], e[1])
		elseif i % 3 == 0 then redis.call('XACK', KEYS[1], 'g', e[1]) end end`,
}

// words makes the next command.
func (g *largeGen) words() []string {
	defer func() { g.queue = nil }()
	switch n := g.r.IntN(20); {
	case n < 8:
		return g.expand(g.pick(largeCommands...))
	case n == 8:
		return g.fill(0)
	case n == 9:
		return g.script(0)
	case n < 14:
		return g.enlarge(g.command(0, func(*engine.Command) bool { return true }))
	}
	return g.mutate(g.command(0, func(*engine.Command) bool { return true }))
}

// enlarge redirects a command with random options to the large values.
func (g *largeGen) enlarge(words []string) []string {
	kind := largeKeys[rowOf(words).Doc().Group]
	for i, w := range words {
		if kind != "" && len(w) == 2 && strings.Contains("kpg", w[:1]) && w[1] <= '9' {
			words[i] = g.word(kind)
		}
	}
	return words
}

func (g *largeGen) expand(command string) (words []string) {
	head, tail, _ := strings.Cut(command, " * ")
	for _, w := range slices.Concat(strings.Fields(head), slices.Repeat(strings.Fields(tail), 1+g.amount(3000))) {
		words = append(words, g.word(g.pick(strings.Split(w, "|")...)))
	}
	return words
}

// amount returns a number below limit, which is often small or near the limit of an encoding.
func (g *largeGen) amount(limit int) int {
	if g.chance(4) {
		return min(limit-1, 1<<(3+g.r.IntN(7))-2+g.r.IntN(4))
	}
	return g.r.IntN(1 + limit>>g.r.IntN(8))
}

// word fills in a placeholder.
func (g *largeGen) word(w string) string {
	switch w {
	case "A":
		return g.word(g.pick("B", "P", "H", "L", "S", "Z", "G", "X"))
	case "B", "P", "H", "L", "S", "Z", "G", "X":
		return w + strconv.Itoa(g.r.IntN(4))
	case "b":
		return g.bitmap()
	case "c":
		return strconv.Itoa(g.amount(600))
	case "d":
		payload, _ := parseReply(g.node.do("DUMP", g.word("A")))
		return payload.text
	case "e":
		return "*"
	case "i":
		return strconv.Itoa(g.amount(3000) * (1 - 2*g.r.IntN(2)))
	case "m":
		return "f" + strconv.Itoa(g.amount(3000))
	case "n":
		return strconv.Itoa(g.amount(3000) - 5)
	case "o":
		return strconv.Itoa(g.amount(200_000))
	case "r":
		return strconv.Itoa(g.r.Int())
	case "s":
		return strconv.FormatFloat(float64(g.amount(3000)-20)/float64(1+g.r.IntN(4)), 'g', -1, 64)
	case "v":
		return g.value()
	case "w":
		return "w" + strconv.Itoa(g.r.IntN(100))
	case "x":
		return fmt.Sprintf("%.5f", 10+5*g.r.Float64())
	case "y":
		return fmt.Sprintf("%.5f", 50+5*g.r.Float64())
	}
	if script, ok := largeScripts[w]; ok {
		return script
	}
	return w
}

// bitmap returns random bytes, or a run of zeros or ones with few exceptions.
func (g *largeGen) bitmap() string {
	b := []byte(strings.Repeat(g.pick("\x00", "\xff"), 1+g.amount(40_000)))
	for range []int{0, 1, 5, len(b)}[g.r.IntN(4)] {
		b[g.r.IntN(len(b))] = byte(g.r.Uint32())
	}
	return string(b)
}
