package network

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
	"time"
)

// hello returns the handshake that a node with the given announced cluster port sends when it dials a peer.
func hello(port int) []byte {
	frame := func(kind byte, payload []byte) []byte {
		b := binary.LittleEndian.AppendUint32(nil, uint32(2+len(payload)))
		return append(append(b, 0, 0, 0, 0, kind, 1), payload...)
	}
	auth := append(make([]byte, authFixed), fmt.Sprintf(`{"host":"127.0.0.1","port":1,"bus_port":%d}`, port)...)
	return append(frame(1, make([]byte, 16)), frame(authType, auth)...)
}

// pair returns the proxies of two nodes, and both ends of a connection from node 0 to node 1 through its proxy.
func pair(t *testing.T) (n *Proxies, dialler, acceptor net.Conn) {
	t.Helper()
	node, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	if n, err = NewProxies([]int{1, node.Addr().(*net.TCPAddr).Port}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	dialler = dial(t, n)
	if acceptor, err = node.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { acceptor.Close() })
	send(t, dialler, string(hello(n.Port(0))))
	want(t, acceptor, string(hello(n.Port(0))))
	return n, dialler, acceptor
}

// After Move, a node is reached at its new port. The proxy must still recognize a dialling node that announces its old
// port.
func TestMovedNodesAreReachableAtNewPorts(t *testing.T) {
	n, _, _ := pair(t)
	old := n.Port(0)
	node, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	for i, port := range []int{1, portOf(node)} {
		if announced, err := n.Move(i, port); err != nil || announced != n.Port(i) || announced == old {
			t.Fatalf("node %d announces port %d: %v", i, announced, err)
		}
	}
	dialler := dial(t, n)
	acceptor, err := node.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer acceptor.Close()
	send(t, dialler, string(hello(old)))
	want(t, acceptor, string(hello(old)))
	n.Set(0, 1, Condition{Cut: true})
	send(t, dialler, "forward")
	wantNothing(t, acceptor)
}

// dial connects to the proxy of node 1.
func dial(t *testing.T, n *Proxies) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", n.Port(1)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func send(t *testing.T, c net.Conn, text string) {
	t.Helper()
	if _, err := c.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
}

func want(t *testing.T, c net.Conn, text string) {
	t.Helper()
	b := make([]byte, len(text))
	c.SetReadDeadline(time.Now().Add(10 * time.Second))
	for got := 0; got < len(b); {
		k, err := c.Read(b[got:])
		if err != nil {
			t.Fatalf("%d of %d bytes: %v", got, len(b), err)
		}
		got += k
	}
	if string(b) != text {
		t.Fatalf("got %q, want %q", b, text)
	}
}

func wantNothing(t *testing.T, c net.Conn) {
	t.Helper()
	c.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if k, err := c.Read(make([]byte, 100)); k > 0 || err == nil {
		t.Fatalf("%d bytes came through", k)
	} else if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the connection ended: %v", err)
	}
}

// A cut blocks only one direction, and the blocked data arrives when the link is healed.
func TestOneWayCutHoldsBack(t *testing.T) {
	n, dialler, acceptor := pair(t)
	n.Set(0, 1, Condition{Cut: true})
	send(t, dialler, "forward")
	wantNothing(t, acceptor)
	send(t, acceptor, "back")
	want(t, dialler, "back")
	n.Set(1, 0, Condition{Cut: true})
	send(t, acceptor, "again")
	wantNothing(t, dialler)
	n.Heal()
	want(t, acceptor, "forward")
	want(t, dialler, "again")
}

func TestSlowLink(t *testing.T) {
	n, dialler, acceptor := pair(t)
	n.Set(0, 1, Condition{Delay: 60 * time.Millisecond})
	began := time.Now()
	send(t, dialler, "slow")
	want(t, acceptor, "slow")
	if took := time.Since(began); took < 60*time.Millisecond {
		t.Errorf("it took %v", took)
	}
}

func ended(c net.Conn) bool {
	c.SetReadDeadline(time.Now().Add(10 * time.Second))
	_, err := c.Read(make([]byte, 1))
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

func TestBreakEndsConnections(t *testing.T) {
	n, dialler, _ := pair(t)
	n.Break(1, 0)
	send(t, dialler, "x")
	n.Break(0, 1)
	if !ended(dialler) {
		t.Error("the broken connection goes on")
	}
}

func TestProxyClosesConnectionWhenNodeExits(t *testing.T) {
	_, dialler, acceptor := pair(t)
	acceptor.Close()
	if !ended(dialler) {
		t.Error("the connection goes on without the node")
	}
}

func TestUnknownDiallerIsReported(t *testing.T) {
	n, _, _ := pair(t)
	c := dial(t, n)
	send(t, c, string(hello(77)))
	for err := error(nil); err == nil; time.Sleep(time.Millisecond) {
		n.mu.Lock()
		err = n.err
		n.mu.Unlock()
	}
	if err := n.Close(); err == nil {
		t.Error("Close reports no error")
	}
}
