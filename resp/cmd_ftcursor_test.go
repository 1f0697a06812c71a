package resp

import (
	"fmt"
	"strings"
	"testing"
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

// pageOf returns the cursor of a page that must have one key.
func pageOf(t *testing.T, reply, key string) (id string) {
	t.Helper()
	id = strings.TrimSpace(reply[strings.LastIndex(reply, ":")+1:])
	if !strings.HasPrefix(reply, "*2\r\n") || strings.Count(reply, "d:") != 1 || !strings.Contains(reply, key) ||
		id == "0" {
		t.Fatalf("got %q, want %s and a cursor", reply, key)
	}
	return id
}

func expectPart(t *testing.T, reply, part string) {
	t.Helper()
	if !strings.Contains(reply, part) {
		t.Errorf("got %q, want %q in it", reply, part)
	}
}

func TestCursorIsReadableFromAnyNode(t *testing.T) {
	for _, proto := range []string{"2", "3"} {
		l := newLinked(t, 2)
		a, b := l.nodes[0].dial(), l.nodes[1].dial()
		fillForCursors(a)
		a.do("HELLO", proto)
		b.do("HELLO", proto)
		id := pageOf(t, a.do(strings.Fields(openCursor)...), "d:1")
		a.expect(":1\r\n", "DEL", "d:2") // a cursor is a snapshot
		id = pageOf(t, l.ask(b, "FT.CURSOR", "READ", "i", id), "d:2")
		id = pageOf(t, a.do("FT.CURSOR", "READ", "i", id), "d:3")
		l.expect(b, "+OK\r\n", "FT.CURSOR", "DEL", "i", id)
		l.expect(b, "-Cursor not found, id: "+id+"\r\n", "FT.CURSOR", "READ", "i", id)
		l.nodes[1].srv.Lost(1)
		expectPart(t, b.do("FT.CURSOR", "READ", "i", id), "cannot be reached")
	}
}

func TestCursorOfABackgroundRead(t *testing.T) {
	h, b := newSearchHarness(t)
	c := h.dial()
	c.send(strings.Fields(openCursor)...)
	c.send("ECHO", "after")
	for h.rest(c); h.srv.engine().Maintain(16); {
	}
	b.runAll(h, c)
	page, isInOrder := strings.CutSuffix(c.got(), "$5\r\nafter\r\n")
	id := pageOf(t, page, "d:1\r\n")
	if !isInOrder || h.srv.cursors.Bytes() == 0 {
		t.Errorf("got %q, and the cursors hold %d bytes", page, h.srv.cursors.Bytes())
	}
	c.send("FT.CURSOR", "READ", "i", id, "COUNT", "5000")
	b.runAll(h, c)
	if rest := c.got(); strings.Count(rest, "d:") != 2999 {
		t.Errorf("the second page has %d keys", strings.Count(rest, "d:"))
	}
}

func TestCursorReportsALostPage(t *testing.T) {
	l := newLinked(t, 2)
	a, b := l.nodes[0].dial(), l.nodes[1].dial()
	fillForCursors(a)
	id := pageOf(t, a.do(strings.Fields(openCursor)...), "d:1")
	b.wait("FT.CURSOR", "READ", "i", id)
	l.sent[0]()
	l.sent = nil
	b.h.now.Mono += cursorWait
	b.h.rest(b)
	expectPart(t, b.got(), "did not reply in time")
	expectPart(t, l.ask(b, "FT.CURSOR", "READ", "i", id), "already sent")
}

func TestCursorFollowsACL(t *testing.T) {
	h := newHarness(t)
	admin, c := h.dial(), h.dial()
	fillForCursors(admin)
	admin.expect("+OK\r\n", strings.Fields("ACL SETUSER u on nopass ~d:* +@all")...)
	c.expect("+OK\r\n", "AUTH", "u", "x")
	others := pageOf(t, admin.do(strings.Fields(openCursor)...), "d:1")
	expectPart(t, c.do("FT.CURSOR", "READ", "i", others), "-Cursor not found")
	id := pageOf(t, c.do(strings.Fields(openCursor)...), "d:1")
	id = pageOf(t, c.do("FT.CURSOR", "READ", "i", id), "d:2")
	admin.expect("+OK\r\n", strings.Fields("ACL SETUSER u resetkeys ~e:*")...)
	expectPart(t, c.do("FT.CURSOR", "READ", "i", id), "-NOPERM")
	expectPart(t, c.do(strings.Fields(openCursor)...), "-NOPERM")
	expectPart(t, c.do(strings.Fields("FT.HYBRID i SEARCH * VSIM @v $v")...), "-NOPERM")
}

func TestTransactionsAndScriptsGetAllRows(t *testing.T) {
	c := newHarness(t).dial()
	fillForCursors(c)
	all := c.do(strings.Fields(openCursor + "000")...)
	expectPart(t, all, "d:4\r\n:0\r\n")
	c.expect(all, append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, strings.Fields(openCursor)...)...)
	expectPart(t, c.do("EVAL", "return redis.call('FT.CURSOR', 'READ', 'i', 1)", "0"), "not allowed from script")
	c.do("MULTI")
	c.do(strings.Fields(openCursor)...)
	c.do("FT.CURSOR", "READ", "i", "1")
	c.expect("*2\r\n"+all+"-"+string(errNoMulti)+"\r\n", "EXEC")
	session := strings.Split(c.do("ONCE", "NEW"), "\r\n")[1]
	c.expect(all, strings.Fields("ONCE "+session+" 1 "+openCursor)...)
	expectPart(t, c.do("ONCE", session, "2", "FT.CURSOR", "READ", "i", "1"), "-NOONCE")
}
