package resp

import "github.com/laurocaetano/foxtail/engine"

// A cluster-mode or Sentinel client at the plain port gets Redis' own error, followed by the directive that the client
// needs. Programs that detect the server's mode look for Redis' text, and some compare the whole reply. Therefore only
// the commands with which a client asks for the topology get the addition; CLUSTER INFO and READONLY do not.
const (
	errNoCluster  engine.Error = "ERR This instance has cluster support disabled"
	errNoTopology              = errNoCluster + " on this port: use the client's standalone mode, " +
		"or start the nodes with --cluster-client-port and connect to that port"
	sentinelAdvice = "(use the client's standalone mode, " +
		"or start the nodes with --sentinel-port and connect to that port)"
)

// noClusterError returns the reply to a command of Redis Cluster at a port that does not serve cluster-mode clients.
func noClusterError(name string) engine.Error {
	switch name {
	case "cluster|slots", "cluster|shards", "cluster|nodes":
		return errNoTopology
	}
	return errNoCluster
}

// unknownCommandError returns the reply to a command that the port does not have.
func unknownCommandError(args [][]byte) engine.Error {
	if engine.EqualFold(args[0], "sentinel") {
		return engine.UnknownCommand(args) + sentinelAdvice
	}
	return engine.UnknownCommand(args)
}
