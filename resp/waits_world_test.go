package resp

import (
	"bufio"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// waitPath is the way by which the request of a test reaches the node.
type waitPath string

const (
	pathLocal     waitPath = "local"
	pathBehind    waitPath = "behind"    // The request follows a write that waits for another shard.
	pathForwarded waitPath = "forwarded" // The connection is the session of another node's client.
	pathHTTP      waitPath = "http"
)

// waitWorld is a node with one client under test, and a second shard that has database 3. Whatever a request can wait
// for stands still while the test says so.
type waitWorld struct {
	*shardPair
	path   waitPath
	admin  *testConn
	conn   *Conn
	sock   *stubSocket
	owner  SocketOwner // of sock
	jobs   backgrounds
	memory *heldReplica

	stallsLog, stallsReads, stallsJobs, stallsFar bool
}

func newWaitWorld(s *shardPair, path waitPath) *waitWorld {
	w := &waitWorld{shardPair: s, path: path, sock: newSocket()}
	h := s.here
	w.admin = h.dial()
	w.admin.recency = recency{isProven: true, hasFront: true} // Its commands must work while reads stand still.
	w.admin.expect("+OK\r\n", "ACL", "SETUSER", "app", "on", ">p", "~*", "&*", "+@all")
	s.apply(s.far, func(b *engine.BatchWriter) { b.LoadUsers([]string{"user app on nopass ~* &* +@all"}) })
	switch path {
	case pathForwarded:
		w.conn = h.srv.AcceptFar(w.sock, []byte(`{"user":"app","proto":2}`))
		w.owner = w.conn
	case pathHTTP:
		w.owner = AcceptHTTP(h.srv, w.sock)
		w.conn = h.srv.clients.order[len(h.srv.clients.order)-1]
	default:
		c := h.dial()
		c.expect("+OK\r\n", "AUTH", "app", "p")
		w.conn = c.Conn
		w.sock = c.sock
		w.owner = c.Conn
	}
	h.rep.atOnce = false
	h.rep.origin = ownNode
	h.srv.SetOrigin(ownNode)
	h.srv.background = func(work, done func()) { w.jobs = append(w.jobs, func() { work(); done() }) }
	w.memory = &heldReplica{Replica: h.srv.replica}
	h.srv.replica = w.memory
	return w
}

// send has the client send commands, whose words are separated by spaces.
func (w *waitWorld) send(lines ...string) {
	var commands [][]string
	for _, line := range lines {
		commands = append(commands, strings.Fields(line))
	}
	if w.path != pathHTTP {
		for _, words := range commands {
			w.sock.in = client.AppendCommand(w.sock.in, words...)
		}
		return
	}
	body, err := json.Marshal(commands)
	if err != nil {
		w.t.Fatal(err)
	}
	w.sock.in = append(w.sock.in, webRequest("POST /pipeline", string(body),
		"Authorization: Basic YXBwOnA=", "Upstash-Response-Format: resp2")...)
}

// pass lets time pass, in steps of 10 ms.
func (w *waitWorld) pass(d time.Duration) {
	for ; d > 0; d -= 10 * time.Millisecond {
		for range 3 {
			w.turn()
		}
		w.here.now.Mono += 10 * time.Millisecond
		w.far.now.Mono += 10 * time.Millisecond
	}
}

func (w *waitWorld) turn() {
	h := w.here
	h.srv.Begin(h.now)
	if s := w.sock; !s.closed && s.readOn && (len(s.in) > 0 || s.eof) {
		w.owner.Readable()
	}
	for _, p := range w.pipes {
		if !p.closed && p.readOn && (len(p.in) > 0 || p.eof) && !w.stallsFar {
			p.owner.Readable()
		}
	}
	if len(w.admin.sock.in) > 0 {
		w.admin.Readable()
	}
	h.srv.ProposeBatch()
	for !w.stallsLog && len(h.rep.queue) > 0 {
		if err := h.rep.applyOne(); err != nil {
			w.t.Fatal(err)
		}
	}
	if !w.stallsReads {
		h.rep.readsReady()
	}
	for !w.stallsJobs && len(w.jobs) > 0 {
		w.jobs.runFirst()
	}
	h.srv.Flush(h.now)
	w.far.turn()
}

// operate has the administrator send a command.
func (w *waitWorld) operate(format string, args ...any) {
	w.admin.send(strings.Fields(fmt.Sprintf(format, args...))...)
	w.pass(10 * time.Millisecond)
}

// write applies a command that a client of another node has sent.
func (w *waitWorld) write(at *harness, words ...string) {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	w.apply(at, func(b *engine.BatchWriter) { b.Command(0, args) })
}

// replies returns what the client has received, with one word for each reply: a number, "nil", "array", the status, or
// the code of an error. An HTTP response that is an error counts as one reply.
func (w *waitWorld) replies() (words []string) {
	text := w.sock.out.String()
	if w.path == pathHTTP {
		web := webClient{h: w.here, sock: newSocket()}
		web.sock.out.WriteString(text)
		status, body, _ := strings.Cut(strings.TrimSuffix(web.response("POST"), " closes"), " ")
		text = body
		if status == "no" {
			return nil
		} else if status != "200" {
			return []string{"HTTP"}
		}
	}
	for in := bufio.NewReader(strings.NewReader(text)); ; {
		first, err := in.Peek(1)
		if err != nil {
			return words
		}
		kind := first[0]
		v, err := client.ReadReply(in, 0)
		switch {
		case err != nil:
			w.t.Fatalf("the replies %.200q cannot be parsed: %v", text, err)
		case kind == ':':
			words = append(words, fmt.Sprint(v.Int))
		case len(v.Elems) > 0:
			words = append(words, "array")
		case v.Str == "":
			words = append(words, "nil")
		default:
			words = append(words, strings.Fields(v.Str)[0])
		}
	}
}

// exists reports whether a key of database 0 exists at a shard.
func (w *waitWorld) exists(at *harness, key string) bool {
	reply := w.admin.newAside()
	row := at.srv.table.find([]byte("exists")).row
	at.rep.eng.View(0, row, [][]byte{[]byte("exists"), []byte(key)}, at.now.UnixMs, reply, 0)
	return string(reply.Pending()) == ":1\r\n"
}

// givingUp has the one method of Observer that an outage needs.
type givingUp struct {
	Observer
	rep *stubReplica
}

func (g givingUp) GiveUp() {
	for len(g.rep.queue) > 0 {
		g.rep.failOne(ErrUncertain)
	}
}

// leftovers names the lists and sums of a server that still hold something although its clients have left.
func leftovers(h *harness) (names []string) {
	s := h.srv
	sizes := map[string]int{
		"clients": len(s.clients.byID), "client memory": s.clients.bytes, "unsent replies": s.clients.unsent,
		"copied replies": s.clients.copied, "flushes": len(s.clients.flushQueue), "ending": len(s.interrupts.ending),
		"blocked calls": s.Blocked(), "calls in the engine": h.rep.eng.Blocked(), "tickets": len(s.reads.waiting),
		"failed ends": len(s.blocked.failedEnds), "busy": len(s.busy.waiting), "retries": len(s.forwardRetries.waiting),
		"uploads": s.writes.uploads.Len(), "questions": len(s.peerQueries.open), "postponed": len(s.writes.postponed),
		"long reads": len(s.backgroundReads.running) + len(s.backgroundReads.waiting) + s.backgroundReads.frozen,
	}
	for w := range flow.Waits {
		if w.State() == flow.Held {
			sizes["held for "+w.String()] = s.gate.Holds(w)
		}
	}
	for name, n := range sizes {
		if n != 0 {
			names = append(names, fmt.Sprintf("%s: %d", name, n))
		}
	}
	return names
}
