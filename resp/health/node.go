package health

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
	"github.com/laurocaetano/foxtail/resp/client"
)

// Node is a member of the cluster.
type Node struct {
	report.Member
	Name    string  // node-name, or a shortened form of the address
	Absence Absence // set only if State is Down
	Asked   bool    // the status was requested at this node; set by the caller of Judge

	// VotesOf names the absent members whose votes this node has, as in "fox1". It is empty for most nodes.
	VotesOf string
}

// The states of RAFT STATUS.
const (
	Up     = report.Up
	Silent = report.Silent
	Down   = report.Down
)

// figure is a number that not every node reports.
type figure = report.Optional[int64]

func downSeconds(n *Node) figure   { return n.DownSeconds }
func leaderSeconds(n *Node) figure { return n.LeaderSeconds }

// shardText returns the number of the node's shard, or "" in a cluster of one shard.
func (n *Node) shardText() string {
	if n.Shard == 0 {
		return ""
	}
	return strconv.FormatInt(n.Shard, 10)
}

func (n *Node) diskFull() bool {
	return n.AOFLastWriteStatus == report.Failed && n.DataDirTrouble == ""
}

// isRemoved reports whether the node has learned of its own removal. Such a node lists no other member.
func (n *Node) isRemoved() bool { return n.Address == "" && n.RaftRole == "removed" }

// Read reads the reply to RAFT STATUS. The nodes are in the order of their addresses.
func Read(v client.Value) ([]Node, error) {
	if v.IsError() {
		return nil, client.ReplyError(v.Str)
	}

	nodes := make([]Node, 0, len(v.Elems))
	for _, m := range v.Elems {
		fields := make([]string, len(m.Elems))
		for i := range m.Elems {
			fields[i] = m.Elems[i].Str
		}

		n := Node{Member: report.ParseMember(fields)}
		if n.State == "" {
			return nil, errors.New("this is no reply to RAFT STATUS")
		}

		if n.State == Down {
			n.Absence = n.absence()
		}
		// A replaced member counts as stopped, because any connection error concerns its successor at that address.
		if n.State == Down && n.isReplaced() {
			n.Absence = Ended
		}
		nodes = append(nodes, n)
	}
	if len(nodes) == 0 {
		return nil, errors.New("the reply to RAFT STATUS names no node")
	}

	slices.SortStableFunc(nodes, func(a, b Node) int { // 10.0.0.9 before 10.0.0.10
		return cmp.Or(cmp.Compare(len(a.Address), len(b.Address)), cmp.Compare(a.Address, b.Address))
	})
	setDisplayNames(nodes)

	whole := view{nodes: nodes, groups: groupsOf(nodes)}
	whole.renameReturnedMembers()
	for i := range nodes {
		n := &nodes[i]
		// A stand-in has the vote of an absent member for as long as that member is away.
		n.VotesOf = names(whole.where(n.standsInFor))
		// The asked node may have missed a change of voters, and does not know the voters of other shards.
		if g := dataGroupOf(n, whole.groups); g != nil {
			n.Voter = g.voter(n).number != 0
		}
	}
	return nodes, nil
}

// standsInFor reports whether n has the vote of the absent member.
func (n *Node) standsInFor(absent *Node) bool {
	return absent.ID != "" && slices.Contains(n.StandsInFor, absent.ID)
}

// formerPrefix begins the name of a replaced member, which would otherwise have the name of its successor.
const formerPrefix = "former "

// setDisplayNames sets the display name of each node to its node-name or its shortened address. The address omits port
// 6379, and a host or domain that all nodes share.
func setDisplayNames(nodes []Node) {
	hosts := make([]string, len(nodes))
	oneHost := len(nodes) > 1
	for i := range nodes {
		hosts[i], _, _ = net.SplitHostPort(nodes[i].Address)
		oneHost = oneHost && hosts[i] == hosts[0]
	}
	domain := commonDomain(hosts)

	for i := range nodes {
		n := &nodes[i]
		_, port, err := net.SplitHostPort(n.Address)
		switch {
		case n.NodeName != "":
			n.Name = n.NodeName
		case err != nil:
			n.Name = n.Address
			if n.Name == "" {
				n.Name = "this node"
			}
		case oneHost:
			n.Name = "node " + port
		default:
			n.Name = strings.TrimSuffix(hosts[i], domain)
			if port != "6379" {
				n.Name = net.JoinHostPort(n.Name, port)
			}
		}

		if n.isReplaced() {
			n.Name = formerPrefix + n.Name
		}
	}
}

// NameAmong returns the display name of a node with the given node-name and address, which may have left the cluster of
// nodes. The result is empty if both are empty.
func NameAmong(nodes []Node, name, address string) string {
	if name != "" || address == "" {
		return name
	}

	list := []Node{{Address: address}}
	for i := range nodes {
		if nodes[i].Address != address {
			list = append(list, Node{Address: nodes[i].Address})
		}
	}
	setDisplayNames(list)
	return list[0].Name
}

// commonDomain returns the longest domain suffix that all hosts share, including the leading dot. It returns "" for IP
// addresses and for a single host.
func commonDomain(hosts []string) string {
	if len(hosts) < 2 || net.ParseIP(hosts[0]) != nil {
		return ""
	}
	for i, c := range hosts[0] {
		domain := hosts[0][i:]
		if c == '.' && !slices.ContainsFunc(hosts, func(h string) bool { return !strings.HasSuffix(h, domain) || h == domain }) {
			return domain
		}
	}
	return ""
}
