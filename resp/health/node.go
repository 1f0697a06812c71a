package health

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/field"
	"github.com/laurocaetano/foxtail/resp/client"
)

// Node is a member of the cluster.
type Node struct {
	ID      string            `json:"id"`
	Address string            `json:"address"` // the address for clients
	Name    string            `json:"name"`    // node-name, or a shortened form of the address
	Role    string            `json:"role"`    // leader, follower, candidate, learner
	State   State             `json:"state"`
	Absence Absence           `json:"absence,omitempty"` // set only if State is Down
	Voter   bool              `json:"voter"`
	Asked   bool              `json:"-"`      // the status was requested at this node; set by the caller of Judge
	Lag     int64             `json:"lag"`    // entries behind the leader; -1: unknown
	Fields  map[string]string `json:"fields"` // all fields of the node in RAFT STATUS

	// StandsInFor names the absent members whose votes this node has, as in "fox1". It is empty for most nodes.
	StandsInFor string `json:"standsInFor,omitempty"`
}

// State says whether a node is reachable and has answered the status request.
type State string

// The states of RAFT STATUS.
const (
	Up     State = "up"
	Silent State = "silent" // it is connected, but did not reply in time
	Down   State = "down"
)

// Int returns a field that is a number, or 0 if there is none.
func (n *Node) Int(name string) int64 {
	v, err := strconv.ParseInt(n.Fields[name], 10, 64)
	if err != nil {
		return 0
	}
	return v
}

func (n *Node) diskFull() bool {
	return n.Fields[field.AOFLastWriteStatus] == "err" && n.Fields[field.DataDirTrouble] == ""
}

// isRemoved reports whether the node has learned of its own removal. Such a node lists no other member.
func (n *Node) isRemoved() bool { return n.Address == "" && n.Fields[field.RaftRole] == "removed" }

// Read reads the reply to RAFT STATUS. The nodes are in the order of their addresses.
func Read(v client.Value) ([]Node, error) {
	if v.IsError() {
		return nil, client.ReplyError(v.Str)
	}

	nodes := make([]Node, 0, len(v.Elems))
	for _, m := range v.Elems {
		f := map[string]string{}
		for i := 0; i+1 < len(m.Elems); i += 2 {
			f[m.Elems[i].Str] = m.Elems[i+1].Str
		}

		n := Node{
			ID: f[field.ID], Address: f[field.Address], Role: f[field.Role], State: State(f[field.State]),
			Voter: f[field.Voter] == "1", Lag: -1, Fields: f,
		}
		if n.State == "" {
			return nil, errors.New("this is no reply to RAFT STATUS")
		}

		if _, ok := f[field.Lag]; ok {
			n.Lag = n.Int(field.Lag)
		}
		if n.State == Down {
			n.Absence = n.repair().absence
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
		n.StandsInFor = names(whole.where(n.standsInFor))
		// The asked node may have missed a change of voters, and does not know the voters of other shards.
		if g := dataGroupOf(n, whole.groups); g != nil {
			n.Voter = g.voter(n).number != 0
		}
	}
	return nodes, nil
}

// standsInFor reports whether n has the vote of the absent member.
func (n *Node) standsInFor(absent *Node) bool {
	return absent.ID != "" && slices.Contains(strings.Split(n.Fields[field.StandsInFor], ","), absent.ID)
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
		case n.Fields[field.Name] != "":
			n.Name = n.Fields[field.Name]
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
