package backup

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"sync"
	"testing"

	"github.com/laurocaetano/foxtail/resp/client"
)

// A pipe, as in --password-file <(command), is empty when it is read again.
func TestLogTakesItsPasswordFromAPipe(t *testing.T) {
	pipe, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	fmt.Fprintln(in, "secret")
	in.Close()

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var firstRequest client.Value
	var served sync.WaitGroup
	served.Go(func() {
		defer listener.Close()
		if conn, err := listener.Accept(); err == nil {
			defer conn.Close()
			firstRequest, _ = client.ReadReply(bufio.NewReader(conn), replyMax) // An error leaves no words.
			fmt.Fprint(conn, "-WRONGPASS the mock accepts no password\r\n")
		}
	})

	Log([]string{"--from", listener.Addr().String(), "--password-file", fmt.Sprint("/dev/fd/", pipe.Fd())})
	listener.Close()
	served.Wait()
	if words := firstRequest.Elems; len(words) != 2 || words[0].Str != "AUTH" || words[1].Str != "secret" {
		t.Errorf("the first request is %v, want AUTH secret", words)
	}
}
