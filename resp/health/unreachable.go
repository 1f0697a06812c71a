package health

import "github.com/laurocaetano/foxtail/cluster/nodestatus"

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

	var blocked []*Node
	var addresses []string
	for _, n := range nodes {
		f.Detail += "The cluster-port of " + n.Name + " at " + n.NeverReached + " is unreachable (" +
			n.troubleClause() + "). "
		if n.PeerCause != nodestatus.BadCertificate {
			blocked = append(blocked, n)
			addresses = append(addresses, n.NeverReached)
		}
	}
	f.Detail += "A new member gets data and a vote only over that port."

	f.Steps = replaceCertificates(nodes)
	if len(blocked) > 0 {
		f.Steps = append(f.Steps, step(CheckNetwork, "Open "+list(addresses)+" in the firewall, or correct "+
			"cluster-announce-ip and cluster-announce-bus-port of "+names(blocked), "", blocked...))
	}
	for _, n := range nodes {
		f.Steps = append(f.Steps, step(RemoveNode, "If "+n.Name+" no longer runs and is not needed, remove it",
			v.serverCommand("REMOVE", n), n))
	}
	return []finding{f}
}
