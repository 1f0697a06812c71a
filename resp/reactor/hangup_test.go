package reactor

import (
	"crypto/tls"
	"net"
	"testing"
	"time"
)

// expectHangUp makes the peer send input that stays unread, and then close the connection. HasPeerClosed must report
// the close despite that input.
func expectHangUp(t *testing.T, c *Conn, peer net.Conn) {
	t.Helper()
	if _, err := peer.Write([]byte("unread")); err != nil {
		t.Fatal(err)
	}
	if c.HasPeerClosed() {
		t.Fatal("a connection with unread input counts as closed")
	}
	peer.Close()
	for deadline := time.Now().Add(20 * time.Second); !c.HasPeerClosed(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the close behind the unread input is not seen")
		}
	}
}

func TestCloseIsSeenBehindUnreadInput(t *testing.T) {
	each(t, func(t *testing.T, r *Reactor) {
		peer := dial(t, listen(t, r, "tcp", "127.0.0.1:0"))
		expectHangUp(t, accept(t, r), peer)
	})
}

func TestCloseIsSeenBehindUnreadTLSRecords(t *testing.T) {
	eachTLS(t, func(t *testing.T, r *Reactor, l *Listener, client *tls.Config) {
		pair := connectTLS(t, r, l, client)
		expectHangUp(t, pair.Conn, pair.peer)
	})
}
