package client

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"path/filepath"
	"time"

	"github.com/laurocaetano/foxtail/resp/internal/hostnames"
)

// Ask sends commands over a temporary connection and returns the reply to the last command. It uses TLS if secure is
// not nil. The first error reply stops the sequence and is returned as an error. If ctx has no deadline, Ask times out
// after 3 s. addr is HOST:PORT, or the absolute path of a Unix socket.
func Ask(ctx context.Context, addr string, secure *tls.Config, commands ...[]string) (v Value, err error) {
	c, _, v, err := Open(ctx, addr, secure, commands...)
	if err != nil {
		return v, err
	}
	c.Close()
	return v, nil
}

// Open connects to addr and sends the commands. It returns the open connection, a reader for further replies, and the
// reply to the last command. The caller must close the connection. TLS, error replies and timeouts are handled as in
// Ask.
func Open(ctx context.Context, addr string, secure *tls.Config, commands ...[]string) (c net.Conn, r *bufio.Reader, v Value, err error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
	}

	if c, err = dial(ctx, addr, secure); err != nil {
		return nil, nil, v, err
	}
	conn := c // the callback may run after a return has set c to nil
	stop := context.AfterFunc(ctx, func() { conn.Close() })

	r = bufio.NewReader(c)
	for _, cmd := range commands {
		if _, err = c.Write(AppendCommand(nil, cmd...)); err == nil {
			v, err = ReadReply(r, 0)
		}
		if err == nil && v.IsError() {
			err = errors.New(v.Str)
		}
		if err != nil {
			break
		}
	}

	// If stop returns false, ctx has ended, and the callback closes the connection.
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		c.Close()
		return nil, nil, v, err
	}
	return c, r, v, nil
}

// Listen connects to addr, sends nothing, and returns the first n values that the server sends. Only ctx limits the
// wait.
func Listen(ctx context.Context, addr string, secure *tls.Config, n int) (replies []Value, err error) {
	c, err := dial(ctx, addr, secure)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	r := bufio.NewReader(c)
	for range n {
		v, err := ReadReply(r, 0)
		if err != nil {
			return nil, err
		}
		replies = append(replies, v)
	}
	return replies, nil
}

func dial(ctx context.Context, addr string, secure *tls.Config) (net.Conn, error) {
	network := "tcp"
	if filepath.IsAbs(addr) {
		network = "unix"
	}
	c, err := hostnames.Dial(ctx, new(net.Dialer), network, addr)
	if err == nil && secure != nil {
		c = tls.Client(c, secure)
	}
	return c, err
}
