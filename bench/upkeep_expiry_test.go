package main

import (
	"bufio"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

// serveExpiredKeys replies to INFO on one connection. The counter expired_keys starts at 500, and grows by step with
// each reply. The function replies waits for the end of the connection, and returns the number of replies.
func serveExpiredKeys(t *testing.T, step int) (addr string, replies func() int) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	count := 0
	var server sync.WaitGroup
	server.Go(func() {
		conn, err := listener.Accept()
		if err != nil {
			return // the client reports its failure to connect
		}
		defer conn.Close()
		for requests := bufio.NewReader(conn); ; count++ {
			if _, err := client.ReadReply(requests, 0); err != nil {
				return // the client has closed the connection
			}
			text := fmt.Sprintf("# Stats\r\nexpired_keys:%d\r\n", 500+count*step)
			fmt.Fprintf(conn, "$%d\r\n%s\r\n", len(text), text)
		}
	})
	return listener.Addr().String(), func() int {
		server.Wait()
		return count
	}
}

func TestExpiryEndsWhenEnoughKeysAreRemoved(t *testing.T) {
	addr, replies := serveExpiredKeys(t, 33)
	duration, err := timeExpiry(t.Context(), addr, 99, time.Now(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if got := replies(); got != 4 || duration < 3*expiryPollInterval {
		t.Errorf("got %d replies in %s, want the initial count and three polls", got, duration)
	}
}

func TestSlowExpiryEndsAtTheTimeLimit(t *testing.T) {
	const timeMax = 50 * time.Millisecond
	addr, _ := serveExpiredKeys(t, 0)
	duration, err := timeExpiry(t.Context(), addr, 99, time.Now(), timeMax)
	if err != nil || duration < timeMax {
		t.Errorf("got %s and %v, want at least %s", duration, err, timeMax)
	}
}
