package redis

import (
	"io"
	"net"
	"strconv"
	"sync"
)

// Gate is a proxy that holds a full synchronization at its beginning, for as long as a test looks at that state.
type Gate struct {
	Port string
	Open func() // lets all data pass from now on
}

// passedBytes is how much of the server's output a closed gate passes on each connection. The amount is enough for a
// handshake and for INFO, but not for ten thousand keys.
const passedBytes = 32 << 10

// StartGate starts a closed gate in front of the server.
func (s *Server) StartGate() Gate {
	s.t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		s.t.Fatal(err)
	}

	opened := make(chan struct{})
	g := Gate{Port: strconv.Itoa(listener.Addr().(*net.TCPAddr).Port), Open: sync.OnceFunc(func() { close(opened) })}
	s.t.Cleanup(func() {
		listener.Close()
		g.Open()
	})
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil { // The test has ended.
				return
			}
			go relay(client, s.Addr(), opened)
		}
	}()
	return g
}

// relay copies data between a client and the server. The client learns of any error by the end of its connection.
func relay(client net.Conn, addr string, opened <-chan struct{}) {
	defer client.Close()
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer server.Close()

	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	if _, err := io.CopyN(client, server, passedBytes); err == nil {
		<-opened
		_, _ = io.Copy(client, server)
	}
}
