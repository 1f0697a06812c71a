package resp_test

import (
	"bufio"
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp"
)

// A program that uses the client API of version 0.1 must still compile and work.
func TestDeprecatedClientAPIStillWorks(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	// This stub server answers CLIENT SETINFO, PING and the first GET normally, and the second GET with an error.
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		r := bufio.NewReader(conn)
		for _, reply := range []string{"+OK\r\n", "+PONG\r\n", "$3\r\nfox\r\n", "-WRONGTYPE no string\r\n"} {
			for line, err := r.ReadString('\n'); line != "foxtail\r\n" && line != "PING\r\n" &&
				line != "key\r\n"; line, err = r.ReadString('\n') {
				if err != nil {
					return
				}
			}
			if _, err := conn.Write([]byte(reply)); err != nil {
				return
			}
		}
	}()
	ctx := context.Background()
	client, err := resp.Dial(ctx, []string{l.Addr().String()},
		resp.ClientOptions{ConnsMax: 1, DialTimeout: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	if value, err := client.Get(ctx, "key"); err != nil || string(value) != "fox" {
		t.Errorf("%q, %v", value, err)
	}
	var said resp.ReplyError
	var uncertain *resp.UncertainError
	if v, err := client.Do(ctx, "GET", "key"); !errors.As(err, &said) || said.Code() != "WRONGTYPE" ||
		errors.As(err, &uncertain) {
		t.Errorf("%v, %v", v.Str, err)
	}
	client.Close()
	if err := client.Put(ctx, "key", nil); !errors.Is(err, resp.ErrClientClosed) {
		t.Error(err)
	}
}
