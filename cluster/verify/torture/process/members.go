package process

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Member is one line of RAFT SERVER LIST.
type Member struct {
	ID, Addr string
	Leader   bool
	Voter    bool
}

// Members asks a node for the members of the cluster.
func (n *Node) Members() ([]Member, error) {
	v, err := Ask(n.Addr(), "RAFT", "SERVER", "LIST")
	if err != nil {
		return nil, err
	}

	var members []Member
	for _, e := range v.Elems {
		var m Member
		for i := 0; i+1 < len(e.Elems); i += 2 {
			text := e.Elems[i+1].Str
			switch e.Elems[i].Str {
			case "id":
				m.ID = text
			case "address":
				m.Addr = text
			case "leader":
				m.Leader = text == "true"
			case "role":
				m.Voter = text != "learner"
			}
		}

		if m.ID == "" || m.Addr == "" {
			return nil, fmt.Errorf("RAFT SERVER LIST: a member without id or address: %v", e)
		}
		members = append(members, m)
	}
	return members, nil
}

// WaitVoters waits until a running node reports want voters.
func WaitVoters(nodes []*Node, want int) error {
	return Until(fmt.Sprintf("%d voters", want), func() error {
		last := errors.New("no node runs")
		for _, n := range nodes {
			if !n.Running() {
				continue
			}
			var members []Member
			if members, last = n.Members(); last != nil {
				continue
			}
			voters := 0
			for _, m := range members {
				if m.Voter {
					voters++
				}
			}
			if voters == want {
				return nil
			}
			last = fmt.Errorf("%s sees %d voters in %v", n.Name, voters, members)
		}
		return last
	})
}

// Leader returns the index of the leader, and waits until there is one. A replaced
// leader that does not know it yet does not count: the node must serve a read.
func Leader(nodes []*Node) (leader int, err error) {
	err = Until("a leader", func() error {
		last := errors.New("no node runs")
		for i, n := range nodes {
			if !n.Running() {
				continue
			}
			if last = n.leads(); last == nil {
				leader = i
				return nil
			}
		}
		return last
	})
	return leader, err
}

// leads returns nil if the node serves a linearizable read, which a majority has to
// confirm, and says that it leads.
func (n *Node) leads() error {
	conn, err := Dial(n.Addr())
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.Timeout = 2 * time.Second
	for _, cmd := range [][]string{{"EXISTS", "process:ready"}, {"INFO", "raft"}} {
		v, err := conn.Do(cmd...)
		if err != nil {
			return err
		}
		if v.IsError() {
			return errors.New(v.Str)
		}
		if cmd[0] == "INFO" && !strings.Contains(v.Str, "raft_role:leader") {
			return fmt.Errorf("%s does not lead", n.Name)
		}
	}
	return nil
}
