package drive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// poolWithReply returns one client of a server that answers the first request with reply, and then stays silent.
func poolWithReply(t *testing.T, reply string) *Pool {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		if conn, err := listener.Accept(); err == nil { // If Accept fails, the client reports an error.
			defer conn.Close()
			conn.Read(make([]byte, 1))
			io.WriteString(conn, reply)
			io.Copy(io.Discard, conn)
		}
	}()
	pool, err := Open(t.Context(), listener.Addr().String(), nil, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pool.Close() })
	return pool
}

func TestErrorsAndMissingDataFailTheRun(t *testing.T) {
	for reply, want := range map[string]string{
		"-OOM full\r\n": "OOM full", "*2\r\n:1\r\n-WRONGTYPE nested\r\n": "WRONGTYPE nested",
		"$-1\r\n": "found no data", "*0\r\n": "found no data", "?1\r\n": "malformed",
	} {
		_, err := poolWithReply(t, reply).Repeat(t.Context(), time.Hour, func(c *Client) { c.Find("GET key") })
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("reply %q: got %v, want %s", reply, err, want)
		}
	}
}

func TestCancellationEndsTheWaitForAReply(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	err := poolWithReply(t, "").Each(ctx, func(c *Client) {
		cancel()
		c.Do("GET key")
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestReplyIsCompleteOnlyWithItsLastByte(t *testing.T) {
	whole := []byte("*3\r\n$3\r\na\r\n\r\n$-1\r\n*2\r\n:7\r\n+OK\r\n")
	var reply Reply
	for size := range whole {
		if n, err := reply.parse(whole[:size]); n != 0 || err != nil {
			t.Errorf("%d bytes: got %d, %v", size, n, err)
		}
	}
	n, err := reply.parse(whole)
	if got := fmt.Sprintf("%q", reply); n != len(whole) || err != nil || got != `["a\r\n" "7" "OK"]` {
		t.Errorf("got %s, %d, %v", got, n, err)
	}
}

func TestArgumentsReplaceQuestionMarks(t *testing.T) {
	var c Conn
	c.Send("SET ?:? ?", "user", 42, "a ?")
	if want := "*3\r\n$3\r\nSET\r\n$7\r\nuser:42\r\n$3\r\na ?\r\n"; string(c.out) != want {
		t.Errorf("got %q", c.out)
	}
}
