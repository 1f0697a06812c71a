package sharded

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/engine/transcript"
	"github.com/laurocaetano/foxtail/resp/client"
)

// conn is a connection of a plain client. A broken connection or a missing reply fails the test.
type conn struct {
	t       *testing.T
	node    *node
	socket  *net.TCPConn
	reader  *bufio.Reader
	written chan error // written has the result of the last write, once that write has ended.

	session  session
	cache    *cache
	messages map[string][]string // the messages that have not been compared yet, by pattern and channel
}

func dial(t *testing.T, n *node) *conn {
	socket, err := net.DialTimeout("tcp", n.Addr(), *patience)
	if err != nil {
		t.Fatal(err)
	}
	c := &conn{t: t, node: n, socket: socket.(*net.TCPConn), reader: bufio.NewReader(socket),
		written: make(chan error, 1), cache: &cache{}, messages: map[string][]string{}}
	c.written <- nil
	return c
}

func (c *conn) String() string {
	return fmt.Sprintf("the connection %v to %s", c.socket.LocalAddr(), c.node.Name)
}

func (c *conn) check(err error) {
	if err != nil {
		c.t.Fatalf("%v: %v", c, err)
	}
}

func (c *conn) close() { c.check(c.socket.Close()) }

// send writes a pipeline in the background, because the node may read the end of a large pipeline only after the
// client has read the first replies.
func (c *conn) send(commands ...command) { c.write(commands, func() error { return nil }) }

// sendLast is like send, but then closes the sending half of the connection.
func (c *conn) sendLast(commands ...command) { c.write(commands, c.socket.CloseWrite) }

func (c *conn) write(commands []command, then func() error) {
	var data []byte
	for _, words := range commands {
		data = client.AppendCommand(data, words...)
	}
	c.check(<-c.written)
	go func() {
		_, err := c.socket.Write(data)
		c.written <- errors.Join(err, then())
	}()
}

// hasInput reports whether the node has sent anything that has not been read.
func (c *conn) hasInput() bool {
	c.check(c.socket.SetReadDeadline(time.Now().Add(time.Millisecond)))
	_, err := c.reader.Peek(1)
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// hasReply handles the pushes of RESP3 that have arrived, and reports whether a reply follows.
func (c *conn) hasReply() bool {
	for c.hasInput() {
		head, err := c.reader.Peek(1)
		c.check(err)
		if transcript.Kind(head[0]) != transcript.Push {
			return true
		}
		c.awaitPush("a push")
	}
	return false
}

// read returns the next reply or message. The text of a null is its type on the wire, which depends on the protocol.
func (c *conn) read(awaited string) transcript.Value {
	c.check(c.socket.SetReadDeadline(time.Now().Add(*patience)))
	head, err := c.reader.Peek(1)
	if err != nil {
		c.t.Fatalf("%v waits for %s: %v", c, awaited, err)
	}
	wireType := head[0]
	v, err := transcript.ReadValue(c.reader)
	c.check(err)
	if slices.ContainsFunc(v.Elems, func(e transcript.Value) bool { return e.Kind == transcript.Push }) {
		c.t.Fatalf("%v waits for %s, and gets a push inside %.300v", c, awaited, v)
	}
	if v.Kind == transcript.Null {
		v.Str = []byte{wireType}
	}
	return v
}

// takePush handles a message or an invalidation, and reports false for a reply.
func (c *conn) takePush(v transcript.Value) bool {
	if len(v.Elems) < 2 {
		return false
	}
	kind, last := string(v.Elems[0].Str), v.Elems[len(v.Elems)-1]
	switch {
	case kind == "invalidate", kind == "message" && string(v.Elems[1].Str) == invalidationChannel:
		c.cache.invalidate(last)
	case kind == "message", kind == "smessage", kind == "pmessage":
		channel := kind + " " + string(v.Elems[len(v.Elems)-2].Str)
		// A transaction or script may run on another shard, in parallel with the other requests of its pipeline.
		// Its message therefore has no order.
		if strings.HasPrefix(string(last.Str), nestedPrefix) {
			channel += " " + string(last.Str)
		}
		c.messages[channel] = append(c.messages[channel], string(last.Str))
	default:
		return false
	}
	return true
}

// awaitPush reads one message or invalidation.
func (c *conn) awaitPush(awaited string) {
	if v := c.read(awaited); !c.takePush(v) {
		c.t.Fatalf("%v waits for %s, and gets a reply to no request: %.300v", c, awaited, v)
	}
}

// receive reads the replies to commands that have been sent, and the pushes between the replies.
func (c *conn) receive(commands ...command) (calls []call) {
	for _, words := range commands {
		var reply transcript.Value
		for isAwaited := c.session.expectsReply(words); isAwaited; isAwaited = c.takePush(reply) {
			reply = c.read("the reply to " + words.String())
		}
		result := c.session.observe(words, reply)
		if words.is("EXEC") && len(reply.Elems) > 0 && len(reply.Elems) != len(result.queued) {
			c.t.Fatalf("%v: a transaction of %d commands gets %.300v", c, len(result.queued), reply)
		}
		c.cache.observe(result)
		calls = append(calls, result)
	}
	return calls
}

func (c *conn) run(commands ...command) []call {
	c.send(commands...)
	return c.receive(commands...)
}

// do runs one command, and returns its reply.
func (c *conn) do(words ...any) transcript.Value { return c.run(cmd(words...))[0].reply }

// must is like do, but fails the test after an error reply.
func (c *conn) must(words ...any) transcript.Value {
	v := c.do(words...)
	if v.Kind == transcript.Error {
		c.t.Fatalf("%v: %v: %v", c, cmd(words...), strings.TrimSpace(v.String()))
	}
	return v
}

// awaitEnd waits until the node has closed the connection, without any further reply.
func (c *conn) awaitEnd() {
	c.check(c.socket.SetReadDeadline(time.Now().Add(*patience)))
	for {
		v, err := transcript.ReadValue(c.reader)
		if process.IsClosed(err) {
			return
		}
		c.check(err)
		if !c.takePush(v) {
			c.t.Fatalf("%v should be closed, but gets %.300v", c, v)
		}
	}
}
