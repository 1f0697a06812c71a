package load

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/torture/process"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// outcome of a call.
type outcome int

const (
	done    outcome = iota
	refused         // not applied
	unknown         // it may have happened, or may happen yet
)

// troubles are the codes of the error replies that docs/reference/errors.md allows (L6).
var troubles = []string{"UNCERTAIN", "MASTERDOWN", "CLUSTERDOWN", "LOADING", "NOSPACE", "UNBLOCKED", "BUSY", "EXECABORT"}

// client has a connection to some node, and makes a new one to another node when it
// breaks. It belongs to one goroutine.
type client struct {
	l         *Load
	rng       *rand.Rand
	id        int
	addrs     []string // of the nodes to connect to; a part of Options.Addrs, guarded by Load.mu
	conn      *process.Conn
	epoch     int    // connections so far
	published int    // messages so far
	session   string // of ONCE; "": none has begun
	number    int    // of the last call in it
	timeout   time.Duration

	isResult func(v respclient.Value) bool // of the call under way, whose result may be an error; nil: it is none
}

const callTimeout = 5 * time.Second

func (l *Load) newClient(id int) *client {
	return &client{l: l, id: id, addrs: l.opt.Addrs, rng: rand.New(rand.NewPCG(l.opt.Seed, uint64(id))), timeout: callTimeout}
}

func (c *client) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// connect returns false if the node can't be reached.
func (c *client) connect() bool {
	if c.conn != nil {
		return true
	}
	c.l.mu.Lock()
	addr := c.addrs[c.rng.IntN(len(c.addrs))]
	c.l.mu.Unlock()
	conn, err := process.Dial(addr)
	if err != nil {
		return false
	}
	conn.Timeout = c.timeout
	c.conn = conn
	c.epoch++
	return true
}

// do sends one command.
func (c *client) do(args ...string) (respclient.Value, outcome) {
	if !c.connect() {
		return respclient.Value{}, refused // it was never sent
	}
	if c.conn.Send(args...) != nil {
		c.close()
	}
	return c.receive(args)
}

// receive returns the reply to a command that was sent. A closed connection has none.
func (c *client) receive(args []string) (v respclient.Value, o outcome) {
	if c.conn == nil {
		return v, unknown
	}
	v, err := c.conn.Receive()
	if err != nil {
		c.close()
		return v, unknown
	}
	if !v.IsError() || c.isResult != nil && c.isResult(v) {
		return v, done
	}
	code, _, _ := strings.Cut(v.Str, " ")
	if !slices.Contains(troubles, code) {
		c.l.problem("L6: the reply to %.80q is %q", args, v.Str)
	}
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	c.l.report.Errors[code]++
	if code == "UNCERTAIN" {
		return v, unknown
	}
	return v, refused
}

// once sends a command until there is a reply, mostly to another node each time. It runs once, and its history is that
// of one call.
func (c *client) once(args ...string) (v respclient.Value, o outcome) {
	prefix := c.nextOnce()
	if prefix == nil {
		return v, refused
	}
	args = append(prefix, args...)
	return c.insist(func() (respclient.Value, outcome) { return c.do(args...) })
}

// nextOnce returns ONCE with the next number of the client's session; nil: it has got none.
func (c *client) nextOnce() []string {
	if c.session == "" {
		v, o := c.do("ONCE", "NEW")
		if o != done {
			return nil
		}
		c.session = v.Str
	}
	c.number++
	return []string{"ONCE", c.session, strconv.Itoa(c.number)}
}

// insist sends a request of ONCE until there is a reply.
func (c *client) insist(send func() (respclient.Value, outcome)) (v respclient.Value, o outcome) {
	for uncertain := false; ; c.l.pause(10 * time.Millisecond) {
		switch v, o = send(); {
		case o == done, o == refused && !uncertain:
			return v, o
		case c.l.stopped():
			return v, unknown
		}
		uncertain = true
		c.close()
	}
}

// queue sends MULTI and these commands. If that fails, it closes the connection, and with
// it the transaction.
func (c *client) queue(commands [][]string) bool {
	_, o := c.do("MULTI")
	for _, args := range commands {
		if o == done {
			_, o = c.do(args...)
		}
	}
	if o != done {
		c.close()
	}
	return o == done
}
