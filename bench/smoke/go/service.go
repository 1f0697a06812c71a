package main

import (
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
)

// service forwards each connection to the next node that is ready, as a service of Kubernetes does: the
// connections of one program are at different nodes.
func service(addr string, nodes []string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	for next := 0; ; next++ {
		client, err := l.Accept()
		if err != nil {
			return err
		}
		go forward(client, append(slices.Clone(nodes[next%len(nodes):]), nodes...))
	}
}

// forward proxies a client's connection to the first node that answers PING, until both directions have ended.
func forward(client net.Conn, nodes []string) {
	defer client.Close()
	for _, addr := range nodes {
		node, err := dialReady(addr)
		if err != nil {
			continue
		}
		defer node.Close()
		done := make(chan struct{})
		go func() {
			pass(node, client)
			close(done)
		}()
		pass(client, node)
		<-done
		return
	}
}

func dialReady(addr string) (net.Conn, error) {
	node, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	reply := make([]byte, len("+PONG\r\n"))
	_, err = io.WriteString(node, "PING\r\n")
	if err == nil {
		_, err = io.ReadFull(node, reply)
	}
	if err == nil && string(reply) != "+PONG\r\n" {
		err = fmt.Errorf("%s replies %q", addr, reply)
	}
	if err != nil {
		node.Close()
	}
	return node, err
}

// pass copies one direction of a proxied connection. If the FIN arrives together with the last bytes, both are
// forwarded together, as on a direct connection.
func pass(to, from net.Conn) {
	out, in := to.(*net.TCPConn), from.(*net.TCPConn)
	buf := make([]byte, 64<<10)
	for {
		n, err := in.Read(buf)
		if n > 0 {
			// TCP_CORK holds the bytes back. If the input has ended, the socket stays corked until CloseWrite adds the
			// FIN.
			cork(out, 1)
			_, err = out.Write(buf[:n])
			if err == nil && !hasEnded(in) {
				cork(out, 0)
				continue
			}
		}
		if err != nil && err != io.EOF {
			to.Close()
			from.Close()
			return
		}
		out.CloseWrite()
		return
	}
}

func cork(c *net.TCPConn, on int) {
	control(c, func(fd int) { syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_CORK, on) })
}

// hasEnded reports whether the next Read returns io.EOF, and does not wait for it.
func hasEnded(c *net.TCPConn) (ended bool) {
	control(c, func(fd int) {
		n, _, err := syscall.Recvfrom(fd, make([]byte, 1), syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		ended = n == 0 && err == nil
	})
	return ended
}

func control(c *net.TCPConn, f func(fd int)) {
	if raw, err := c.SyscallConn(); err == nil { // else it is closed, which Read and Write say as well
		raw.Control(func(fd uintptr) { f(int(fd)) })
	}
}
