package health

import (
	"net"
	"strings"

	"github.com/laurocaetano/foxtail/resp/launch"
)

// isNeverReached reports whether a member was admitted through a client port, and no leader has connected to its
// cluster-port since. The node probably runs, so a refused connection does not mean that it has stopped.
func (n *Node) isNeverReached() bool { return n.NeverReached != "" }

// neverReached finds members behind a firewall, or with a wrong announced address.
func neverReached(v *view) []finding {
	nodes := v.where((*Node).isNeverReached)
	if len(nodes) == 0 {
		return nil
	}

	f := finding{
		Kind: "never-reached", Nodes: ids(nodes),
		Headline: names(nodes) + verb(nodes, " has", " have") + " joined, but " + verb(nodes, "was", "were") +
			" never reachable",
	}

	var reasons []string
	var removals []Step
	for _, n := range nodes {
		address, why := n.NeverReached, n.troubleClause()
		reasons = append(reasons, "The cluster-port of "+n.Name+" at "+address+" is unreachable ("+why+").")
		if n.repair().absence == Refused { // the network works
			f.Steps = append(f.Steps, n.repair().steps(v, n)...)
		} else {
			host, port, _ := net.SplitHostPort(address) // the node has formatted it
			f.Steps = append(f.Steps, step(CheckNetwork, "Open "+address+" in the firewall, or correct "+
				"cluster-announce-ip and cluster-announce-bus-port of "+n.Name+". Test the port from another node",
				"nc -vz "+launch.Quote(host)+" "+port, n))
		}
		removals = append(removals, step(RemoveNode, "If "+n.Name+" no longer runs and is not needed, remove it",
			cli(v.host, "RAFT SERVER REMOVE "+n.ID), n))
	}

	f.Detail = strings.Join(reasons, " ") + " A new member gets data and a vote only over that port."
	f.Steps = append(f.Steps, removals...)
	return []finding{f}
}
