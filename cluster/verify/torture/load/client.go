package load

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// outcome says whether a call succeeded, was refused, or has an unknown result.
type outcome int

const (
	done    outcome = iota
	refused         // the call was not applied
	unknown         // the call may have been applied, or may be applied later
)

// troubles are the codes of the error replies that docs/reference/errors.md allows (L6).
var troubles = []string{"UNCERTAIN", "MASTERDOWN", "CLUSTERDOWN", "LOADING", "NOSPACE", "UNBLOCKED", "BUSY", "EXECABORT"}

// client is one workload client. It connects to a random node, and again whenever its connection breaks. It is not
// safe for concurrent use.
type client struct {
	l         *Load
	rng       *rand.Rand
	id        int
	addrs     []string // candidate nodes; a subslice of Options.Addrs, guarded by Load.mu
	conn      *process.Conn
	epoch     int    // number of connections made so far
	published int    // number of messages published so far
	session   string // session ID from ONCE NEW; empty before the first session
	number    int    // last request number used in the ONCE session
	timeout   time.Duration

	// isResult, if not nil, reports whether an error reply is a valid result of the current call.
	isResult func(v respclient.Value) bool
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

// connect connects to a random node unless the client is connected. It returns false if the attempt fails.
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

// receive reads the reply to a command that was sent. If the connection is closed or fails, the outcome is unknown.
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

// once wraps a command in ONCE, and retries it on new connections until its outcome is known. The command runs at most
// once, so all attempts count as one call in the history.
func (c *client) once(args ...string) (v respclient.Value, o outcome) {
	prefix := c.nextOnce()
	if prefix == nil {
		return v, refused
	}
	args = append(prefix, args...)
	return c.retryUntilKnown(func() (respclient.Value, outcome) { return c.do(args...) })
}

// nextOnce returns the ONCE prefix for the client's next request, or nil if no ONCE session could be created.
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

// retryUntilKnown repeats send, which sends a ONCE request, until the outcome is known or the workload stops.
func (c *client) retryUntilKnown(send func() (respclient.Value, outcome)) (v respclient.Value, o outcome) {
	for uncertain := false; ; c.l.pause(10 * time.Millisecond) {
		switch v, o = send(); {
		// After an attempt of unknown outcome, a refusal proves nothing: the earlier attempt may have been applied.
		case o == done, o == refused && !uncertain:
			return v, o
		case c.l.stopped():
			return v, unknown
		}
		uncertain = true
		c.close()
	}
}

// queue sends MULTI and the commands, but not EXEC, and reports whether all were accepted. After a failure it closes
// the connection, which discards the transaction.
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
