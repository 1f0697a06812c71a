package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/laurocaetano/foxtail/bench/server"
)

// sites is a cluster on loopback, with proxies that delay only the connections between its two sites.
type sites struct {
	fleet *server.Fleet
	cert  certificate
	links *longLinks

	mainSite atomic.Pointer[[]*server.Server] // nil while no standby has started
	standbys []*server.Server
}

// setMainSite names the nodes of the main site. All other processes then count as the standby.
func (s *sites) setMainSite(nodes []*server.Server) { s.mainSite.Store(new(slices.Clone(nodes))) }

// proxy returns a port whose connections lead to the port target of a node, with a delay if they cross the sites.
func (s *sites) proxy(ctx context.Context, target int, isStandby bool) (port int, err error) {
	return s.links.serve(ctx, func(from net.Conn) {
		to, err := net.Dial("tcp", server.Local(target))
		if err != nil {
			return // the node has not started yet, and its peer dials again
		}

		carry := carryAtOnce
		if s.comesFromStandby(from) != isStandby {
			carry = s.links.carry
		}
		s.links.running.Go(func() { carry(from, to) })
		carry(to, from)
	})
}

// carryAtOnce copies one direction of a connection, and closes the destination when the source ends.
func carryAtOnce(from, to net.Conn) {
	_, _ = io.Copy(to, from) // a failure shows at both ends
	to.Close()
}

// comesFromStandby reports whether no node of the main site has opened the connection. TLS hides the dialling node's
// handshake, and all nodes have the same IP address, so only the owner of the socket tells the sites apart.
func (s *sites) comesFromStandby(c net.Conn) bool {
	nodes := s.mainSite.Load()
	return nodes != nil && !slices.ContainsFunc(*nodes, func(n *server.Server) bool { return hasDialled(n.PID(), c) })
}

// hasDialled reports whether a process has the other end of an accepted loopback connection. The result is false if
// the process or the socket has ended meanwhile.
func hasDialled(pid int, c net.Conn) bool {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return false
	}
	port := func(a net.Addr) string { return fmt.Sprintf(":%04X", a.(*net.TCPAddr).Port) }
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid

	const localColumn, remoteColumn, inodeColumn = 1, 2, 9
	for line := range strings.Lines(string(table)) {
		row := strings.Fields(line)
		if !strings.HasSuffix(row[localColumn], port(c.RemoteAddr())) ||
			!strings.HasSuffix(row[remoteColumn], port(c.LocalAddr())) {
			continue
		}
		return slices.ContainsFunc(files, func(file string) bool {
			target, err := os.Readlink(file)
			return err == nil && target == "socket:["+row[inodeColumn]+"]"
		})
	}
	return false
}
