package transcript

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"time"
)

// Stream is a connection to a server; net.Conn is one.
type Stream interface {
	io.ReadWriteCloser
	SetReadDeadline(time.Time) error
}

// Server holds the callbacks with which a Remote connects to and controls the server or cluster under test.
type Server struct {
	// Dial opens the script's connection with the given name. A cluster can use the name to choose a node.
	Dial func(conn string) (Stream, error)
	// Restart, Snapshot and Kill implement the directives of the same names. A nil Restart ends the script at that
	// directive, a nil Snapshot is skipped, and a nil Kill falls back to Restart.
	Restart  func() error
	Snapshot func() error
	Kill     func(target string) error
	// Proto is the RESP version, 2 or 3, that is used unless the script selects one.
	Proto int
}

// sleepMax is the longest @sleep that runs against a real server. A longer sleep ends the script.
const sleepMax = time.Second

// replyWait is the timeout for any reply, so that a hang fails one named test instead of timing out the whole test
// binary.
const replyWait = 20 * time.Second

// Remote is a Backend over a network.
type Remote struct {
	server Server
	proto  int // proto is the RESP version that the script has selected, or 0 to use server.Proto.
	conns  map[string]*remoteConn
	// control holds a second connection to the server of each script connection, for querying blocked clients.
	control map[string]*remoteConn
}

type remoteConn struct {
	stream  Stream
	r       *bufio.Reader
	proto   int
	db      []byte // db is the argument of the last successful SELECT, which Reconnect repeats.
	waiting bool
	runID   string // runID is the run_id of the server on which the connection is blocked.
}

// NewRemote returns a Backend that runs scripts against s. The server must hold no keys.
func NewRemote(s Server) *Remote {
	if s.Proto == 0 {
		s.Proto = 2
	}
	return &Remote{server: s, conns: map[string]*remoteConn{}, control: map[string]*remoteConn{}}
}

// Close closes all connections.
func (b *Remote) Close() {
	for name, c := range b.conns {
		c.stream.Close()
		delete(b.conns, name)
	}
	for name, c := range b.control {
		c.stream.Close()
		delete(b.control, name)
	}
}

// Reconnect closes all connections, and restores each one's selected database on a new connection. It lets a test
// restart the server between any two steps of a script. REQUIRES: no connection has a transaction, WATCH, blocked
// command or subscription.
func (b *Remote) Reconnect() error {
	dbs := map[string][]byte{}
	for name, c := range b.conns {
		if c.db != nil {
			dbs[name] = c.db
		}
	}
	b.Close()
	for name, db := range dbs {
		v, _, err := b.Do(name, [][]byte{[]byte("SELECT"), db})
		if err != nil || v.Kind == Error {
			return fmt.Errorf("selecting %s again: %s%w", db, v.Str, err)
		}
	}
	return nil
}

// conn returns the named connection. It dials on first use, and sends HELLO if the RESP version must change.
func (b *Remote) conn(name string) (*remoteConn, error) {
	want := b.proto
	if want == 0 {
		want = b.server.Proto
	}

	c := b.conns[name]
	if c == nil {
		stream, err := b.server.Dial(name)
		if err != nil {
			return nil, err
		}
		c = &remoteConn{stream: stream, r: bufio.NewReader(stream), proto: 2}
		b.conns[name] = c
	}

	if c.proto != want {
		v, err := c.roundTrip([][]byte{[]byte("HELLO"), []byte(strconv.Itoa(want))})
		if err != nil {
			return nil, err
		}
		if v.Kind == Error {
			return nil, fmt.Errorf("HELLO %d: %s", want, v.Str)
		}
		c.proto = want
	}
	return c, nil
}

func (c *remoteConn) roundTrip(args [][]byte) (Value, error) {
	if _, err := c.stream.Write(AppendCommand(nil, args)); err != nil {
		return Value{}, err
	}
	return c.read(replyWait)
}

// peek waits for the first byte of a reply without consuming it, so that a timeout cannot leave a partly read reply.
func (c *remoteConn) peek(wait time.Duration) error {
	if err := c.stream.SetReadDeadline(time.Now().Add(wait)); err != nil {
		return err
	}
	_, err := c.r.Peek(1)
	return err
}

func (c *remoteConn) read(wait time.Duration) (Value, error) {
	if err := c.peek(wait); err != nil {
		return Value{}, err
	}
	if err := c.stream.SetReadDeadline(time.Now().Add(replyWait)); err != nil {
		return Value{}, err
	}
	return ReadValue(c.r)
}

// Do implements Backend. A command counts as blocked when the server says that
// one more client is blocked; the absence of a reply alone proves nothing.
func (b *Remote) Do(name string, args [][]byte) (Value, bool, error) {
	c, err := b.conn(name)
	if err != nil {
		return Value{}, false, err
	}
	if c.waiting {
		return Value{}, false, fmt.Errorf("connection %q still waits for a reply", name)
	}

	if _, err := c.stream.Write(AppendCommand(nil, args)); err != nil {
		return Value{}, false, err
	}

	giveUp := time.Now().Add(replyWait)
	for {
		v, err := c.read(10 * time.Millisecond)
		if err == nil {
			b.noteDB(c, args, v)
			return v, false, nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return v, false, err
		}

		// Count these before asking the server. Otherwise a command that unblocks in between would make this command
		// look blocked.
		others := b.stillWaiting()
		runID, n, err := b.blocked(name)
		if err != nil {
			return v, false, err
		}
		if n > others[runID] {
			c.waiting, c.runID = true, runID
			return v, true, nil
		}

		if time.Now().After(giveUp) {
			return v, false, fmt.Errorf("no reply within %v, and the server counts no blocked client", replyWait)
		}
	}
}

// stillWaiting counts the blocked commands that have no reply yet, by the run_id of their servers. The timeout of a
// command may pass long before the script takes its reply.
func (b *Remote) stillWaiting() map[string]int {
	counts := map[string]int{}
	for _, c := range b.conns {
		if c.waiting && c.peek(time.Millisecond) != nil { // Next reports a broken connection
			counts[c.runID]++
		}
	}
	return counts
}

func (b *Remote) noteDB(c *remoteConn, args [][]byte, v Value) {
	isSelect := len(args) == 2 && bytes.EqualFold(args[0], []byte("SELECT"))
	if isSelect && v.Kind == Status && string(v.Str) == "OK" {
		c.db = args[1]
	}
}

var (
	runIDField     = regexp.MustCompile(`(?m)^run_id:([0-9a-f]+)`)
	blockedClients = regexp.MustCompile(`(?m)^blocked_clients:([0-9]+)`)
)

// blocked returns run_id and blocked_clients from the INFO of the named connection's server.
func (b *Remote) blocked(name string) (runID string, n int, err error) {
	v, err := b.ask(name, "INFO", "server", "clients")
	if err != nil {
		return "", 0, err
	}
	id, count := runIDField.FindSubmatch(v.Str), blockedClients.FindSubmatch(v.Str)
	if id == nil || count == nil {
		return "", 0, fmt.Errorf("INFO shows no run_id or no blocked_clients: %q", v.Str)
	}
	n, err = strconv.Atoi(string(count[1]))
	return string(id[1]), n, err
}

// ask sends a command to the server of a connection, over a connection that the
// script does not see.
func (b *Remote) ask(name string, args ...string) (Value, error) {
	c := b.control[name]
	if c == nil {
		stream, err := b.server.Dial(name)
		if err != nil {
			return Value{}, err
		}
		c = &remoteConn{stream: stream, r: bufio.NewReader(stream), proto: 2}
		b.control[name] = c
	}
	command := make([][]byte, len(args))
	for i, a := range args {
		command[i] = []byte(a)
	}
	return c.roundTrip(command)
}

// Next implements Backend by reading the connection's next reply or message, waiting up to replyWait.
func (b *Remote) Next(name string) (Value, error) {
	c := b.conns[name]
	if c == nil {
		return Value{}, fmt.Errorf("connection %q has asked nothing", name)
	}
	v, err := c.read(replyWait)
	c.waiting = false
	return v, err
}

// Proto implements Backend. Each connection switches its RESP version with HELLO before its next command.
func (b *Remote) Proto(version int) error {
	b.proto = version
	return nil
}

// Sleep implements Backend by sleeping in real time. It returns ErrEnd if d exceeds sleepMax.
func (b *Remote) Sleep(d time.Duration) error {
	if d > sleepMax {
		return ErrEnd
	}
	// A little longer than asked: a server may round its timers up.
	time.Sleep(d + 20*time.Millisecond)
	// The replicated clock advances only with log entries. This write creates an entry, so that all due keys have
	// expired when Sleep returns, however slow the disk is.
	_, err := b.ask("", "DEL", "no such key")
	return err
}

// Restart implements Backend by closing all connections and calling Server.Restart. It returns ErrEnd if that callback
// is nil.
func (b *Remote) Restart() error {
	b.Close()
	if b.server.Restart == nil {
		return ErrEnd
	}
	return b.server.Restart()
}

// Snapshot implements Backend by calling Server.Snapshot, if that is set.
func (b *Remote) Snapshot() error {
	if b.server.Snapshot == nil {
		return nil // a snapshot has no effect that a script can see
	}
	return b.server.Snapshot()
}

// Kill implements Backend by closing all connections and calling Server.Kill, or by a restart if that callback is nil.
func (b *Remote) Kill(target string) error {
	if b.server.Kill == nil {
		return b.Restart()
	}
	b.Close()
	return b.server.Kill(target)
}
