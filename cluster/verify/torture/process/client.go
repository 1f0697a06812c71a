package process

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Conn is one connection to one node. Not safe for concurrent use.
type Conn struct {
	net.Conn
	r *bufio.Reader
	// Timeout bounds each call of Send and Receive; 0 means 10 s.
	Timeout time.Duration
}

// Dial connects to an address.
func Dial(addr string) (*Conn, error) {
	c, err := net.DialTimeout("tcp", addr, 2*time.Second)
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: c, r: bufio.NewReader(c)}, nil
}

// Do sends one command and reads its reply. An error reply is a Value, not an
// error. After an error the outcome is unknown, and the connection can't be used any
// more.
func (c *Conn) Do(args ...string) (client.Value, error) {
	if err := c.Send(args...); err != nil {
		return client.Value{}, err
	}
	return c.Receive()
}

// Send writes a command without waiting for the reply.
func (c *Conn) Send(args ...string) error {
	if err := c.renewDeadline(); err != nil {
		return err
	}
	_, err := c.Write(client.AppendCommand(nil, args...))
	return err
}

// Receive reads the next reply or message.
func (c *Conn) Receive() (client.Value, error) {
	if err := c.renewDeadline(); err != nil {
		return client.Value{}, err
	}
	return client.ReadReply(c.r, 0)
}

func (c *Conn) renewDeadline() error {
	return c.SetDeadline(time.Now().Add(cmp.Or(c.Timeout, 10*time.Second)))
}

// IsClosed reports whether err says that the node closed the connection, as a node that cannot serve does.
func IsClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// Ask connects, sends one command and reads its reply.
func Ask(addr string, args ...string) (client.Value, error) {
	return AskWithin(2*time.Second, addr, args...)
}

// AskWithin connects, sends one command, and waits up to the timeout for the reply. It returns an error reply as an
// error.
func AskWithin(timeout time.Duration, addr string, args ...string) (client.Value, error) {
	c, err := Dial(addr)
	if err != nil {
		return client.Value{}, err
	}
	defer c.Close()
	c.Timeout = timeout
	v, err := c.Do(args...)
	if err == nil && v.IsError() {
		return v, fmt.Errorf("%s: %s", args[0], v.Str)
	}
	return v, err
}
