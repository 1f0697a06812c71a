package resp

import (
	"bufio"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

const openCursor = "FT.AGGREGATE i * LOAD 1 __key WITHCURSOR COUNT 1"

func fillForCursors(c *testConn) {
	c.expect("+OK\r\n", strings.Fields("FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC")...)
	for i := 1; i <= 4; i++ {
		c.expect(":1\r\n", "HSET", fmt.Sprint("d:", i), "n", "1")
	}
	for c.h.srv.engine().Maintain(16) {
	}
}

// cursorOfPage checks that a reply is a cursor page with exactly the given key, and returns the ID of the cursor.
func cursorOfPage(t *testing.T, reply, key string) (id string) {
	t.Helper()
	id = strings.TrimSpace(reply[strings.LastIndex(reply, ":")+1:])
	if !strings.HasPrefix(reply, "*2\r\n") || strings.Count(reply, "d:") != 1 || !strings.Contains(reply, key) ||
		id == "0" {
		t.Fatalf("got %q, want %s and a cursor", reply, key)
	}
	return id
}

func expectContains(t *testing.T, reply, part string) {
	t.Helper()
	if !strings.Contains(reply, part) {
		t.Errorf("got %q, want %q in it", reply, part)
	}
}

func TestCursorIsReadableFromAnyNode(t *testing.T) {
	for _, proto := range []string{"2", "3"} {
		l := newLinkedNodes(t, 2)
		a, b := l.nodes[0].dial(), l.nodes[1].dial()
		fillForCursors(a)
		a.do("HELLO", proto)
		b.do("HELLO", proto)
		id := cursorOfPage(t, a.do(strings.Fields(openCursor)...), "d:1")
		a.expect(":1\r\n", "DEL", "d:2") // The cursor reads from a snapshot, so it still returns d:2.
		id = cursorOfPage(t, l.ask(b, "FT.CURSOR", "READ", "i", id), "d:2")
		id = cursorOfPage(t, a.do("FT.CURSOR", "READ", "i", id), "d:3")
		l.expect(b, "+OK\r\n", "FT.CURSOR", "DEL", "i", id)
		l.expect(b, "-Cursor not found, id: "+id+"\r\n", "FT.CURSOR", "READ", "i", id)
		l.nodes[1].srv.Lost(1)
		expectContains(t, b.do("FT.CURSOR", "READ", "i", id), "cannot be reached")
	}
}

func TestCursorOfABackgroundRead(t *testing.T) {
	h, b := newSearchHarness(t)
	c := h.dial()
	c.send(strings.Fields(openCursor)...)
	c.send("ECHO", "after")
	for h.runUntilIdle(c); h.srv.engine().Maintain(16); {
	}
	b.runAll(h, c)
	page, isInOrder := strings.CutSuffix(c.takeOutput(), "$5\r\nafter\r\n")
	id := cursorOfPage(t, page, "d:1\r\n")
	if !isInOrder || h.srv.cursors.Bytes() == 0 {
		t.Errorf("got %q, and the cursors hold %d bytes", page, h.srv.cursors.Bytes())
	}
	c.send("FT.CURSOR", "READ", "i", id, "COUNT", "5000")
	b.runAll(h, c)
	if rest := c.takeOutput(); strings.Count(rest, "d:") != 2999 {
		t.Errorf("the second page has %d keys", strings.Count(rest, "d:"))
	}
}

func TestCursorReportsALostPage(t *testing.T) {
	l := newLinkedNodes(t, 2)
	a, b := l.nodes[0].dial(), l.nodes[1].dial()
	fillForCursors(a)
	id := cursorOfPage(t, a.do(strings.Fields(openCursor)...), "d:1")
	b.expectPending("FT.CURSOR", "READ", "i", id)
	l.inFlight[0]()
	l.inFlight = nil
	b.h.now.Mono += cursorReplyTimeout
	b.h.runUntilIdle(b)
	expectContains(t, b.takeOutput(), "did not reply in time")
	expectContains(t, l.ask(b, "FT.CURSOR", "READ", "i", id), "already sent")
}

func TestCursorFollowsACL(t *testing.T) {
	h := newHarness(t)
	admin, c := h.dial(), h.dial()
	fillForCursors(admin)
	admin.expect("+OK\r\n", strings.Fields("ACL SETUSER u on nopass ~d:* +@all")...)
	c.expect("+OK\r\n", "AUTH", "u", "x")
	others := cursorOfPage(t, admin.do(strings.Fields(openCursor)...), "d:1")
	expectContains(t, c.do("FT.CURSOR", "READ", "i", others), "-Cursor not found")
	id := cursorOfPage(t, c.do(strings.Fields(openCursor)...), "d:1")
	id = cursorOfPage(t, c.do("FT.CURSOR", "READ", "i", id), "d:2")
	admin.expect("+OK\r\n", strings.Fields("ACL SETUSER u resetkeys ~e:*")...)
	expectContains(t, c.do("FT.CURSOR", "READ", "i", id), "-NOPERM")
	expectContains(t, c.do(strings.Fields(openCursor)...), "-NOPERM")
	expectContains(t, c.do(strings.Fields("FT.HYBRID i SEARCH * VSIM @v $v")...), "-NOPERM")
}

func TestTransactionsAndScriptsGetAllRows(t *testing.T) {
	c := newHarness(t).dial()
	fillForCursors(c)
	all := c.do(strings.Fields(openCursor + "000")...)
	expectContains(t, all, "d:4\r\n:0\r\n")
	c.expect(all, append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, strings.Fields(openCursor)...)...)
	expectContains(t, c.do("EVAL", "return redis.call('FT.CURSOR', 'READ', 'i', 1)", "0"), "not allowed from script")
	c.do("MULTI")
	c.do(strings.Fields(openCursor)...)
	c.do("FT.CURSOR", "READ", "i", "1")
	c.expect("*2\r\n"+all+"-"+string(errNoMulti)+"\r\n", "EXEC")
	session := strings.Split(c.do("ONCE", "NEW"), "\r\n")[1]
	c.expect(all, strings.Fields("ONCE "+session+" 1 "+openCursor)...)
	expectContains(t, c.do("ONCE", session, "2", "FT.CURSOR", "READ", "i", "1"), "-NOONCE")
}

// cursorClient reads cursors over 3,000 documents, which is enough to make the queries run in the background. The
// cursors keep a frozen view of the data instead of storing their rows, unless the test raises StoredMax.
type cursorClient struct {
	*testConn
	jobs *backgroundJobs
}

func newCursorClient(h *harness) cursorClient {
	c := cursorClient{h.dial(), &backgroundJobs{}}
	h.srv.background = func(work, done func()) { *c.jobs = append(*c.jobs, func() { work(); done() }) }
	h.srv.cursors.StoredMax = 0
	c.ask("FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC t TEXT v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2")
	c.expect("$-1\r\n", "EVAL", `for i = 1, 3000 do
		redis.call('HSET', 'd:' .. i, 'n', i * 7 % 1000, 't', ('fox '):rep(i % 5) .. 'den', 'v', 10 + i % 90) end`, "0")
	for h.srv.engine().Maintain(16) {
	}
	return c
}

func (c cursorClient) ask(words ...any) client.Value {
	c.send(strings.Split(strings.TrimSpace(fmt.Sprintln(words...)), " ")...) // A tab does not end an argument.
	c.jobs.runAll(c.h, c.testConn)
	v, err := client.ReadReply(bufio.NewReader(strings.NewReader(c.takeOutput())), 0)
	if err != nil {
		c.h.t.Fatal(words, err)
	}
	return v
}

func (c cursorClient) rowsOf(result client.Value) []client.Value {
	if c.out.Proto() == 3 {
		return result.Elems[5].Elems
	}
	return result.Elems[1:]
}

// readAll returns the rows of a page and of all later pages.
func (c cursorClient) readAll(page client.Value) (rows []client.Value) {
	for ; len(page.Elems) == 2; page = c.ask("FT.CURSOR READ i", page.Elems[1].Int, "COUNT 700") {
		rows = append(rows, c.rowsOf(page.Elems[0])...)
		if page.Elems[1].Int == 0 {
			return rows
		}
	}
	c.h.t.Fatalf("after %d rows: %s", len(rows), page.Str)
	return nil
}

func TestCursorPagesAddUpToTheWholeResult(t *testing.T) {
	tier.Medium(t)
	c := newCursorClient(newHarness(t))
	c.h.srv.cursors.Room = func() int { return 1 << 20 } // too little memory to prefetch all rows
	for i, query := range []string{
		"* LOAD *",
		"* LOAD 1 __key SORTBY 4 @t DESC @n ASC LIMIT 0 5000",
		"* LOAD 1 __key SORTBY 2 @n DESC LIMIT 2500 333",
		"* LOAD 2 __key n APPLY @n*2 AS m FILTER @m>500",
		"* LOAD 2 __key t SORTBY 1 @n MAX 2000 FILTER @n>400 APPLY upper(@t) AS u",
		"* GROUPBY 1 @n REDUCE COUNT 0 AS c",
		"fox WITHSCORES LOAD 1 __key",
		"fox WITHSCORES NOCONTENT ADDSCORES SORTBY 1 @__score MAX 900",
		"@n:[1\t2] WITHSCORES LOAD 1 __key DIALECT 2",
		"fox ADDSCORES SCORER BM25STD.NORM LOAD 1 __key",
		"*=>[KNN\t900\t@v\t$q] LOAD 1 __key PARAMS 2 q 55 DIALECT 2",
		"* LIMIT 0 0",
		"* LIMIT 4000 1",
	} {
		c.ask("HELLO", 2+i%2)
		whole := c.ask("FT.AGGREGATE i", query)
		if len(whole.Elems) == 0 {
			t.Fatal(query, whole.Str)
		}
		for _, c.h.srv.cursors.StoredMax = range []int{0, cursorStoredMax} {
			got, want := c.readAll(c.ask("FT.AGGREGATE i", query, "WITHCURSOR COUNT 3")), c.rowsOf(whole)
			if len(got) != len(want) || len(got) > 0 && !reflect.DeepEqual(got, want) || c.h.srv.cursors.Bytes() != 0 {
				t.Errorf("%s: %d rows differ from %d, or the cursor still holds memory", query, len(got), len(want))
			}
		}
	}
	if rows := c.rowsOf(c.ask("FT.AGGREGATE i * LOAD 1 WITHCURSOR")); len(rows) != 3000 {
		t.Errorf("with a field named WITHCURSOR, the reply has %d rows", len(rows))
	}
}

func TestTotalOfFirstPageExcludesRowsThatALateFilterDrops(t *testing.T) {
	tier.Medium(t)
	c := newCursorClient(newHarness(t))
	for steps, want := range map[string]int64{
		"SORTBY 1 @n MAX 3000 FILTER @n<400":                     1200,
		"SORTBY 1 @n MAX 1500 FILTER @n<400":                     2700,
		"LOAD 1 t SORTBY 1 @n MAX 9000 FILTER @t=='den'":         600,
		"LOAD 1 t SORTBY 1 @n MAX 1500 FILTER @t=='den'":         1800,
		"LOAD 2 t v SORTBY 1 @t MAX 1500 FILTER @v>0&&@t=='den'": 2100,
		"SORTBY 1 @n LIMIT 900 600 FILTER @n<400":                2700,
		"SORTBY 1 @n LIMIT 4000 600 FILTER @n<400":               3000,
	} {
		whole := c.ask("FT.AGGREGATE i * LOAD 1 n", steps).Elems[0].Int
		first := c.ask("FT.AGGREGATE i * LOAD 1 n", steps, "WITHCURSOR COUNT 3").Elems[0].Elems[0].Int
		if first != want || whole != want {
			t.Errorf("%s: the total is %d with a cursor and %d without, want %d", steps, first, whole, want)
		}
	}
}

func TestCursorKeepsAViewInsteadOfRows(t *testing.T) {
	c := newCursorClient(newHarness(t))
	want := c.rowsOf(c.ask("FT.AGGREGATE i * LOAD *"))
	c.ask("FT.AGGREGATE i * WITHCURSOR COUNT 3")
	withoutFields := c.h.srv.cursors.Bytes()
	first := c.ask("FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 3")
	if more := c.h.srv.cursors.Bytes() - 2*withoutFields; more > 100 || first.Elems[0].Elems[0].Int != 3000 {
		t.Errorf("the fields take %d bytes, and the total is %d", more, first.Elems[0].Elems[0].Int)
	}
	expectContains(t, c.do("FT.INFO", "i"), "+global_total\r\n:2\r\n+index_capacity\r\n:0\r\n+index_total\r\n:2\r\n")
	c.ask("FT.CREATE other PREFIX 1 e: SCHEMA n NUMERIC")
	expectContains(t, c.do("FT.INFO", "other"),
		"+global_total\r\n:2\r\n+index_capacity\r\n:0\r\n+index_total\r\n:0\r\n")
	for _, write := range []string{"HSET d:500 n 1 t x", "DEL d:600", "HSET d:7a n 1", "FT.DROPINDEX i", "FLUSHALL"} {
		for c.ask(write); c.h.srv.engine().Maintain(16); {
		}
	}
	if !reflect.DeepEqual(c.readAll(first), want) {
		t.Error("later writes have changed the pages")
	}
}

func TestCursorWhileItsPageIsLoaded(t *testing.T) {
	l := newLinkedNodes(t, 2)
	c := newCursorClient(l.nodes[0])
	far := l.nodes[1].dial()
	id := fmt.Sprint(c.ask(openCursor).Elems[1].Int)
	l.expect(far, "", "FT.CURSOR", "READ", "i", id)
	expectContains(t, c.do("FT.CURSOR", "READ", "i", id), "already sent")
	for range 3 { // The other node keeps waiting for a slow page.
		c.h.now.Mono += cursorReplyTimeout / 2
		far.h.now.Mono += cursorReplyTimeout / 2
		far.h.runUntilIdle(far)
		c.h.runUntilIdle(c.testConn)
		l.deliver()
	}
	c.jobs.runAll(c.h)
	l.deliver()
	id = cursorOfPage(t, far.takeOutput(), "d:10\r\n")

	l.expect(far, "", "FT.CURSOR", "READ", "i", id)
	c.expect("+OK\r\n", "FT.CURSOR", "DEL", "i", id)
	c.jobs.runAll(c.h)
	l.deliver()
	expectContains(t, far.takeOutput(), "-Cursor not found")
	if c.h.srv.cursors.Bytes() != 0 {
		t.Errorf("the deleted cursor holds %d bytes", c.h.srv.cursors.Bytes())
	}
}

func TestCursorThatRetainsTooMuchEndsWithAnError(t *testing.T) {
	c := newCursorClient(newHarness(t, "--maxmemory", "100mb"))
	c.ask("SETRANGE ballast 20000000 x")
	first := c.ask("FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 3")
	c.ask("FLUSHALL")
	memory := &c.h.srv.replyMemory
	memory.freeBytes = 1 << 20
	if !memory.views.enforce() || c.h.srv.engine().Retained(nil).Certain != 0 {
		t.Error("the view was not released")
	}
	expectContains(t, c.ask("FT.CURSOR READ i", first.Elems[1].Int).Str, "changed too much")
}

func TestCursorOfASmallResultKeepsNoView(t *testing.T) {
	tier.Medium(t)
	const sorted = "* LOAD 2 n t SORTBY 2 @n ASC MAX 3000"
	for _, test := range []struct {
		query, write string
		storedMax    int
		keepsView    bool
	}{
		{sorted, "PING", cursorStoredMax, false},
		{"* GROUPBY 1 @n REDUCE COUNT 0 AS c", "PING", cursorStoredMax, false},
		{sorted, "PING", 50_000, true},
		// The large document is not on the first page, so the result seems small at first.
		{sorted, "HSET d:100 t " + strings.Repeat("x", 1<<20), 500_000, true},
	} {
		c := newCursorClient(newHarness(t))
		c.h.srv.cursors.StoredMax = test.storedMax
		c.ask(test.write)
		c.ask("SETRANGE unrelated 1000000 x")
		want := c.rowsOf(c.ask("FT.AGGREGATE i", test.query))
		first := c.ask("FT.AGGREGATE i", test.query, "WITHCURSOR COUNT 3")
		c.ask("FLUSHALL")
		retained, held := c.h.srv.engine().Retained(nil).Certain, c.h.srv.cursors.Bytes()
		if retained > 0 != test.keepsView || held < len(want)*32 {
			t.Errorf("%s, up to %d: %d bytes are retained, and %d held", test.query, test.storedMax, retained, held)
		}
		if len(c.rowsOf(first.Elems[0])) != 3 || !reflect.DeepEqual(c.readAll(first), want) {
			t.Errorf("%s, up to %d: the pages differ from the result", test.query, test.storedMax)
		}
	}
}

func TestFailingRowOfASmallResultFailsOnlyItsOwnPage(t *testing.T) {
	c := newCursorClient(newHarness(t))
	c.h.srv.cursors.StoredMax = cursorStoredMax
	c.ask("HSET d:100 v xx")
	first := c.ask("FT.AGGREGATE i * LOAD 2 n v SORTBY 2 @n ASC MAX 3000 APPLY @v*2 AS m WITHCURSOR COUNT 3")
	if len(first.Elems) != 2 || len(c.rowsOf(first.Elems[0])) != 3 {
		t.Fatalf("the first page is %v", first)
	}
	if rest := c.ask("FT.CURSOR READ i", first.Elems[1].Int, "COUNT 3000"); rest.Str == "" {
		t.Error("the page with the failing row has no error")
	}
}

// A FILTER before SORTBY makes the aggregation load the value from every match.
func TestCursorOfTopHitsReturnsTheRowsOfAllMatches(t *testing.T) {
	c := newCursorClient(newHarness(t))
	c.h.srv.cursors.Room = func() int { return 1 << 20 }
	c.ask("FT.DROPINDEX i")
	c.ask("FT.CREATE i ON JSON PREFIX 1 j: SCHEMA $.n AS n NUMERIC")
	c.expect("$-1\r\n", "EVAL", `local texts = {'%d', '%d.0', '%d', '[%d,1]', '%d.5', 'null', '%d'}
		for i = 1, 900 do
			redis.call('JSON.SET', 'j:' .. i, '$', '{"n":' .. texts[1 + i % 7]:format(i % 40) .. '}') end`, "0")
	for c.h.srv.engine().Maintain(16) {
	}

	for _, dialect := range []string{"DIALECT 2", "DIALECT 3"} {
		for _, steps := range []string{
			"SORTBY 2 @n ASC MAX 200", "SORTBY 2 @n DESC LIMIT 150 30", "SORTBY 2 @n DESC MAX 20000",
			"SORTBY 2 @n DESC LIMIT 20 300 FILTER @__key<'j:4'",
		} {
			const head = "FT.AGGREGATE i * LOAD 1 __key"
			want := c.ask(head, dialect, "FILTER 1", steps)
			first := c.ask(head, dialect, steps, "WITHCURSOR COUNT 3")
			total, rows := first.Elems[0].Elems[0].Int, c.readAll(first)
			if total != want.Elems[0].Int || !reflect.DeepEqual(rows, c.rowsOf(want)) {
				t.Errorf("%s %s: got %d rows of %d, which differ from %d rows of %d",
					dialect, steps, len(rows), total, len(c.rowsOf(want)), want.Elems[0].Int)
			}
		}
	}
}
