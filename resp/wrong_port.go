package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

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
	if name != "cluster|slots" && name != "cluster|shards" && name != "cluster|nodes" || l.now.Mono < l.nextAdvice {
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
