package copies

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/client"
)

// readByType maps each type to the command that reads a whole value of that type. The key is inserted after the
// command's name.
var readByType = map[string][]string{
	"string": {"GET"}, "list": {"LRANGE", "0", "-1"}, "set": {"SMEMBERS"}, "hash": {"HGETALL"},
	"zset": {"ZRANGE", "0", "-1", "WITHSCORES"}, "stream": {"XRANGE", "-", "+"},
}

// listing returns a server's data as text, with one line for each function library and each key. Equal data gives equal
// lines on all versions of Redis, Valkey and Foxtail. Keys that expire within a minute are omitted.
func listing(t *testing.T, c *harness.Conn) (lines []string) {
	t.Helper()
	ask := func(args ...string) client.Value {
		t.Helper()
		v, err := c.Do(args...)
		if err != nil || v.IsError() {
			t.Fatal(args, v, err)
		}
		return v
	}
	if v, err := c.Do("FUNCTION", "LIST", "WITHCODE"); err != nil {
		t.Fatal(err)
	} else if !v.IsError() { // Redis before 7.0 has no functions.
		for _, library := range v.Elems {
			lines = append(lines, fmt.Sprintf("function %q", library.Elems[len(library.Elems)-1].Str))
		}
	}
	for db := range 16 {
		ask("SELECT", strconv.Itoa(db))
		for _, k := range ask("KEYS", "*").Elems {
			key := k.Str
			deadline := int64(-1)
			if ms := ask("PTTL", key).Int; ms != -1 && ms < 60_000 { // The key may expire before the comparison.
				continue
			} else if ms > 0 { // Redis before 7.0 has no PEXPIRETIME, so compute a rounded expiry time.
				const round = 10_000
				deadline = (time.Now().UnixMilli() + ms + round/2) / round * round
			}
			kind := ask("TYPE", key).Str
			all := ask(slices.Insert(slices.Clone(readByType[kind]), 1, key)...)
			text := contentOf(kind, all)
			switch {
			// The bytes of a HyperLogLog differ between its sparse and dense encodings, so compare its count.
			case kind == "string" && strings.HasPrefix(all.Str, "HYLL"):
				if v, err := c.Do("PFCOUNT", key); err == nil && !v.IsError() {
					text = fmt.Sprint("about ", v.Int)
				}
			case kind == "stream":
				text += groupsOf(ask, key)
			case kind == "hash":
				if v, err := c.Do("HPEXPIRETIME", key, "FIELDS", "1", "a"); err == nil && !v.IsError() {
					text += deadlinesOf(ask, key, all)
				}
			}
			lines = append(lines, fmt.Sprintf("%d %q %s until %d: %s", db, key, kind, deadline, text))
		}
	}
	ask("SELECT", "0")
	slices.Sort(lines)
	return lines
}

// contentOf formats a value as text. It sorts the elements of sets, hashes and sorted sets.
func contentOf(kind string, v client.Value) string {
	const cache = 16 // the length of a HyperLogLog's header, which may contain a cached count
	if strings.HasPrefix(v.Str, "HYLL") {
		v.Str = v.Str[min(cache, len(v.Str)):]
	}
	var parts []string
	switch size := map[string]int{"set": 1, "hash": 2, "zset": 2}[kind]; {
	case kind == "string":
		return strconv.Quote(v.Str)
	case size == 0:
		return texts(v.Elems)
	default:
		for g := range slices.Chunk(v.Elems, size) {
			// Normalize the score, because Redis 7.0 formats floating-point numbers differently.
			if f, err := strconv.ParseFloat(g[size-1].Str, 64); err == nil && kind == "zset" {
				g[1].Str = strconv.FormatFloat(f, 'g', -1, 64)
			}
			parts = append(parts, texts(g))
		}
	}
	if kind != "zset" {
		slices.Sort(parts)
	}
	return strings.Join(parts, " ")
}

// texts formats the elements of a reply, with nested arrays in parentheses.
func texts(elems []client.Value) string {
	var parts []string
	for _, e := range elems {
		if e.Elems != nil {
			parts = append(parts, "("+texts(e.Elems)+")")
		} else {
			parts = append(parts, strconv.Quote(e.Str))
		}
	}
	return strings.Join(parts, " ")
}

// groupsOf formats the last ID and the consumer groups of a stream. It omits the groups' entries-read counters, because
// replicas do not receive them.
func groupsOf(ask func(...string) client.Value, key string) string {
	var b strings.Builder
	fmt.Fprintf(&b, " last %s", valueAfter(ask("XINFO", "STREAM", key), "last-generated-id"))
	for _, g := range ask("XINFO", "GROUPS", key).Elems {
		name := valueAfter(g, "name")
		fmt.Fprintf(&b, " group %q after %s", name, valueAfter(g, "last-delivered-id"))
		for _, p := range ask("XPENDING", key, name, "-", "+", "10000").Elems {
			fmt.Fprintf(&b, " %s at %q, %d times", p.Elems[0].Str, p.Elems[1].Str, p.Elems[3].Int)
		}
	}
	return b.String()
}

func valueAfter(v client.Value, name string) string {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if v.Elems[i].Str == name {
			return v.Elems[i+1].Str
		}
	}
	return ""
}

// deadlinesOf formats the expiry times of those fields of a hash that have one.
func deadlinesOf(ask func(...string) client.Value, key string, all client.Value) string {
	var fields, parts []string
	for i := 0; i < len(all.Elems); i += 2 {
		fields = append(fields, all.Elems[i].Str)
	}
	command := append([]string{"HPEXPIRETIME", key, "FIELDS", strconv.Itoa(len(fields))}, fields...)
	for i, v := range ask(command...).Elems {
		const latest = 1<<46 - 1 // the latest expiry time of a field in Foxtail and Redis; Valkey allows later ones
		if v.Int >= 0 {
			parts = append(parts, fmt.Sprintf(" %q until %d", fields[i], min(v.Int, latest)))
		}
	}
	slices.Sort(parts)
	return strings.Join(parts, "")
}

// compareData fails the test if two servers have different data. It returns the number of keys.
func compareData(t *testing.T, a, b *harness.Conn) int {
	t.Helper()
	x := listing(t, a)
	sameListing(t, listing(t, b), x)
	return len(x)
}

// sameListing fails the test if two listings differ, and shows where.
func sameListing(t *testing.T, got, want []string) {
	t.Helper()
	got = withDeadlinesOf(got, want)
	for i, j := 0, 0; i < len(got) || j < len(want); {
		switch {
		case j == len(want) || i < len(got) && got[i] < want[j]:
			t.Errorf("too much, or different: %s", excerpt(got[i], want))
			i++
		case i == len(got) || got[i] > want[j]:
			t.Errorf("missing, or different:  %s", excerpt(want[j], got))
			j++
		default:
			i, j = i+1, j+1
		}
	}
}

var untilPattern = regexp.MustCompile(`^(\d+ "(?:[^"\\]|\\.)*" \w+ until )(\d+)`)

// withDeadlinesOf copies expiry times from the listing others into lines, where the two differ by at most ten seconds.
// Listings round these times to ten seconds, so a difference of one millisecond can change the rounded value.
func withDeadlinesOf(lines, others []string) []string {
	known := map[string]string{}
	for _, line := range others {
		if m := untilPattern.FindStringSubmatch(line); m != nil {
			known[m[1]] = m[2]
		}
	}
	lines = slices.Clone(lines)
	for i, line := range lines {
		if m := untilPattern.FindStringSubmatch(line); m != nil && known[m[1]] != "" {
			here, _ := strconv.Atoi(m[2]) // The pattern matches only digits.
			there, _ := strconv.Atoi(known[m[1]])
			if max(here, there)-min(here, there) <= 10_000 {
				lines[i] = m[1] + known[m[1]] + line[len(m[0]):]
			}
		}
	}
	slices.Sort(lines)
	return lines
}

// excerpt returns a part of line, starting shortly before its first difference from the most similar line in others.
func excerpt(line string, others []string) string {
	most := 0
	for _, o := range others {
		same := 0
		for same < min(len(o), len(line)) && o[same] == line[same] {
			same++
		}
		most = max(most, same)
	}
	from := max(0, most-100)
	return fmt.Sprintf("%.60s ... %.300s", line, line[from:])
}
