package node

import (
	"io"
	"net"
	"testing"
)

// A node that has just become reachable misses the first connection. It must still be asked, or an empty replacement
// would count as a member that hangs, and prevent the recovery.
func TestProbeAsksAfterTheAddressAcceptsConnections(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for isFirst := true; ; isFirst = false {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			if !isFirst { // askWho reports a failure of these calls
				_, _ = io.WriteString(conn, "$2\r\n{}\r\n")
				_, _ = io.Copy(io.Discard, conn)
			}
			conn.Close()
		}
	}()
	if said, err := askWho(l.Addr().String(), nil); string(said) != "{}" || err != nil {
		t.Errorf("askWho returns %q and %v, want the node's reply", said, err)
	}
}
