package cursors

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/turn"
	"github.com/laurocaetano/foxtail/resp/wire"
)

type fixture struct {
	*testing.T
	store *Store
	tasks turn.List
	now   time.Duration
	room  int
	from  Client
}

func newFixture(t *testing.T, proto int, seed uint64) *fixture {
	f := &fixture{T: t, room: 1 << 30, from: Client{User: "ann", Rights: "~a*", Connection: "1", Proto: proto}}
	f.store = New(Env{

		Rand: rand.New(rand.NewPCG(seed, 0)), Node: func() uint64 { return 7 }, Room: func() int { return f.room },
		Now: func() (time.Duration, int64) { return f.now, f.now.Milliseconds() },
	}, &f.tasks)
	return f
}

// page is a cursor reply. text has the rows, separated by spaces, or the error.
type page struct {
	text string
	id   int64
}

func (f *fixture) parse(w *wire.Writer) page {
	f.Helper()
	in := bufio.NewReader(bytes.NewReader(Collect(w, bytesMax)))
	v, err := client.ReadReply(in, 0)
	if _, end := in.ReadByte(); err != nil || end == nil {
		f.Fatalf("not exactly one reply: %v", err)
	}
	if len(v.Elems) == 0 {
		return page{text: v.Str}
	}
	rows := v.Elems[0].Elems[1:]
	if f.from.Proto == 3 {
		rows = v.Elems[0].Elems[5].Elems
	}
	var texts []string
	for _, row := range rows {
		texts = append(texts, row.Elems[0].Str)
	}
	return page{strings.Join(texts, " "), v.Elems[1].Int}
}

func (f *fixture) open(options string, values ...string) page {
	all, w := wire.NewWriter(nil, f.from.Proto), wire.NewWriter(nil, f.from.Proto)
	for _, v := range values {
		all.Array(1)
		all.BulkString(v)
	}
	rows{encoded: Collect(&all, bytesMax), left: len(values), width: 1}.reply(&w, len(values), 0)
	reply := Collect(&w, bytesMax)
	f.store.Open(reply, bytes.Fields([]byte("FT.AGGREGATE i * WITHCURSOR "+options)), f.from, f.now, &w)
	clear(reply)
	return f.parse(&w)
}

// run sends an FT.CURSOR subcommand to the store as a query from another node, and returns the page.
func (f *fixture) run(format string, id int64) page {
	w := wire.NewWriter(nil, f.from.Proto)
	question := Question(bytes.Fields(fmt.Appendf(nil, "FT.CURSOR "+format, id)), f.from)
	var answer []string
	f.store.Answer(question, func(sent []string) { answer = sent }, nil)
	relay := func(answer []string) (isComplete bool) {
		f.store.Receive(answer, func(reply string) { isComplete = Relay(reply, &w) })
		return isComplete
	}
	if relay(answer[:len(answer)-1]) || !relay(answer) {
		f.Fatal("an answer must be relayed if and only if it is complete")
	}
	return f.parse(&w)
}

func (f *fixture) expect(p page, text string, isOpen bool) int64 {
	f.Helper()
	if p.text != text || (p.id != 0) != isOpen || isOpen && (p.id%NodeStep != 7 || p.id >= 1<<31) {
		f.Fatalf("got %.99q and the cursor %d, want %.99q", p.text, p.id, text)
	}
	return p.id
}

func (f *fixture) refuses(p page, part string) {
	f.Helper()
	if !strings.Contains(p.text, part) || p.id != 0 {
		f.Fatalf("got %.99q and the cursor %d, want an error with %q", p.text, p.id, part)
	}
}

func (f *fixture) expectEmpty() {
	f.Helper()
	if f.store.Bytes() != 0 || len(f.store.byID) != 0 {
		f.Fatalf("%d bytes and %d IDs are left", f.store.Bytes(), len(f.store.byID))
	}
}

func TestCursorReturnsRowsInPages(t *testing.T) {
	for proto := 2; proto <= 3; proto++ {
		f := newFixture(t, proto, 1)
		f.expect(f.open("", "a", "b"), "a b", false)
		f.expect(f.open("COUNT 1"), "", false)
		const tricky = "+total_results\r\n:9\r\n*3\r\n"
		id := f.expect(f.open("MAXIDLE 9 COUNT 2", "a", "b", "c", "d", tricky, "f"), "a b", true)
		id = f.expect(f.run("READ i %d", id), "c d", true)
		id = f.expect(f.run("READ i %d COUNT 1", id), tricky, true)
		id = f.expect(f.run("READ i %d", id), "f", true)
		f.expect(f.run("READ i %d", id), "", false)
		f.refuses(f.run("READ i %d", id), fmt.Sprint("Cursor not found, id: ", id))
		f.expectEmpty()
	}
}

func TestRetryNeverSkipsAPage(t *testing.T) {
	f := newFixture(t, 2, 1)
	first := f.expect(f.open("COUNT 1", "a", "b", "c", "d", "e"), "a", true)
	f.expect(f.run("READ i %d", first), "b", true)
	third := f.expect(f.run("READ i %d", first), "c", true) // The application keeps using the first cursor ID.
	f.from.Connection = "2"
	f.refuses(f.run("READ i %d", first), "already sent")
	fourth := f.expect(f.run("READ i %d", third), "d", true)
	f.refuses(f.run("READ i %d", third), "already sent")
	f.from.Connection = ""
	f.expect(f.run("READ i %d", fourth), "e", true)
	f.refuses(f.run("READ i %d", first), "already sent")
	f.expect(f.run("DEL i %d", first), "OK", false)
	f.expectEmpty()

	restarted := newFixture(t, 2, 2)
	restarted.open("COUNT 1", "x", "y")
	f.refuses(restarted.run("READ i %d", first), "Cursor not found")
}

func TestRestartedNodeIssuesOtherIDs(t *testing.T) {
	seen := map[uint64]bool{}
	nowMs := int64(serialsPerRange - 5000)
	for range 10 {
		s := serials{lastMs: nowMs}
		nowMs += 1000
		for range 1000 {
			serial := s.next(nowMs)
			if seen[serial] || serial == 0 {
				t.Fatalf("the serial %d is 0 or was issued before", serial)
			}
			seen[serial] = true
		}
	}
}

func TestCursorBelongsToItsUser(t *testing.T) {
	f := newFixture(t, 2, 1)
	id := f.open("COUNT 1", "a", "b").id
	owner := f.from
	f.refuses(f.run("READ other %d", id), "Cursor not found")
	f.from = Client{User: "bob", Proto: 2}
	f.refuses(f.run("READ i %d", id), "Cursor not found")
	f.refuses(f.run("DEL i %d", id), "Cursor does not exist")
	f.from = Client{User: "ann", Rights: "~b*", Proto: 2}
	f.refuses(f.run("READ i %d", id), "NOPERM")
	f.from = Client{User: "ann", Proto: 3}
	f.refuses(f.run("READ i %d", id), "RESP")
	f.from = owner
	f.expect(f.run("READ i %d", id), "b", true)
}

func TestIdleCursorsEnd(t *testing.T) {
	f := newFixture(t, 2, 1)
	id := f.open("COUNT 1 MAXIDLE 1000", "a", "b", "c").id
	f.open("COUNT 1 MAXIDLE 9223372036854775807", "a")
	f.now += 999 * time.Millisecond
	id = f.expect(f.run("READ i %d", id), "b", true)
	f.now += time.Second
	f.refuses(f.run("READ i %d", id), "Cursor not found")
	for f.tasks.Due() != turn.Never {
		f.now = max(f.now, f.tasks.Due())
		f.tasks.Run(f.now)
	}
	f.expectEmpty()
	if f.now != idleMax {
		t.Errorf("the last cursor ended after %v", f.now)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	f := newFixture(t, 2, 1)
	f.room = 2*cursorBytes + 1000
	f.refuses(f.open("COUNT 1", "a", strings.Repeat("b", 2*cursorBytes)), "do not fit")
	id := f.expect(f.run("READ i %d", f.open("COUNT 1", "a", "b").id), "b", true)
	abandoned := f.expect(f.open("COUNT 1", "a"), "a", true)
	f.expect(f.run("READ i %d", f.open("COUNT 1", "a", "b").id), "b", true)
	f.refuses(f.run("READ i %d", abandoned), "Cursor not found")
	f.refuses(f.open("COUNT 1", "a"), "used up")
	f.expect(f.run("DEL i %d", id), "OK", false)
	f.expect(f.open("COUNT 1", "a"), "a", true)

	f.room = bytesMax
	large := strings.Repeat("x", pageBytesMax/2)
	id = f.expect(f.open("", large, large, "c"), large, true)
	f.expect(f.run("READ i %d", id), large+" c", false)
}
