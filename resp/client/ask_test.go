package client

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
)

// The context ends while the reply arrives, so Open may return before the callback of the context has closed the
// connection. That callback runs on its own goroutine, where a panic ends the process.
func TestOpenIsCanceledAsTheReplyArrives(t *testing.T) {
	request := AppendCommand(nil, "PING")
	cancels := make(chan context.CancelFunc, 1)
	addr := listen(t, func(c net.Conn) {
		if _, err := io.ReadFull(c, make([]byte, len(request))); err != nil {
			t.Error(err)
		}
		if _, err := io.WriteString(c, "-ERR refused\r\n"); err != nil {
			t.Error(err)
		}
		(<-cancels)()
	})
	for range 500 {
		ctx, cancel := context.WithCancel(t.Context())
		cancels <- cancel
		c, _, _, err := Open(ctx, addr, nil, []string{"PING"})
		if c != nil || err == nil || err.Error() != "ERR refused" && !errors.Is(err, net.ErrClosed) {
			t.Fatalf("got the connection %v and the error %v", c, err)
		}
		<-ctx.Done()
	}
}
