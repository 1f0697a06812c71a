package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// ListenerMode is the kind of server that a listener appears to be to its clients.
type ListenerMode uint8

const (
	// Standalone is a single Redis server: every node accepts every command.
	Standalone ListenerMode = iota
	// Cluster is Redis Cluster. Clients discover the nodes and are redirected to the leader, which saves a network hop.
	Cluster
	// Sentinel is Redis Sentinel. Clients ask for the primary, and connect to it.
	Sentinel
	// Forwarded marks sessions that run commands for the clients of other nodes (forward.go). No listener has this
	// mode.
	Forwarded
	// HTTP marks a listener whose connections must be passed to AcceptHTTP. The resulting sessions have the mode
	// Standalone.
	HTTP
)

func (m ListenerMode) String() string {
	return [...]string{"standalone", "cluster", "sentinel", "far", "http"}[m]
}

const (
	// errNoCluster is exactly Redis' text, because programs compare the whole reply to detect the server's mode.
	errNoCluster engine.Error = "ERR This instance has cluster support disabled"

	sentinelAdvice = "(use the client's standalone mode, " +
		"or start the nodes with --sentinel-port and connect to that port)"

	// topologyAdvicePause is the shortest time between two log messages about cluster-mode clients. Such clients retry
	// many times per second, and clients that detect the mode ask on every new connection.
	topologyAdvicePause = time.Hour
)

// adviseOnTopology tells the operator which port a cluster-mode client needs, after the client at addr has sent a
// command of Redis Cluster to another port. Only the commands that ask for the topology indicate such a client; CLUSTER
// INFO and READONLY do not. The message is no warning, because a client that only detects the mode works.
func (l *clients) adviseOnTopology(name, addr string) {
	asksForTopology := name == "cluster|slots" || name == "cluster|shards" || name == "cluster|nodes"
	if !asksForTopology || l.now.Mono < l.nextAdvice {
		return
	}

	l.nextAdvice = l.now.Mono + topologyAdvicePause
	l.log.Info("a client asked for the cluster topology at a port without cluster support; if the client fails, "+
		"use its standalone mode, or start the nodes with --cluster-client-port and connect to that port",
		"client", addr, "command", name)
}

// unknownCommandError returns the reply to a command that the port does not have.
func unknownCommandError(args [][]byte) engine.Error {
	if engine.EqualFold(args[0], "sentinel") {
		return engine.UnknownCommand(args) + sentinelAdvice
	}
	return engine.UnknownCommand(args)
}
