package audit

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/health"
)

// statusTimeout exceeds the time for which RAFT STATUS PROBE waits for other nodes.
const statusTimeout = 3 * time.Second

// statement holds one node's claims about its own and the cluster's health: its replies to PING, /readyz and RAFT
// STATUS PROBE.
type statement struct {
	ping, readyz, status *Request

	members []health.Node // nil: there was no reply to RAFT STATUS
	report  health.Report
}

// interview sends PING, /readyz and RAFT STATUS PROBE to every node, and returns each node's replies.
func interview(c Cluster, nodes []Node) ([]statement, error) {
	all := make([]statement, len(nodes))
	var requests []*Request
	for i := range all {
		s := &all[i]
		s.ping = &Request{Node: i, Commands: [][]string{{"PING"}}}
		// A request without commands asks for /readyz.
		s.readyz = &Request{Node: i}
		s.status = &Request{Node: i, Commands: [][]string{{"RAFT", "STATUS", "PROBE"}}}
		requests = append(requests, s.ping, s.readyz, s.status)
	}
	c.Ask(statusTimeout, requests)
	for i := range all {
		if s := &all[i]; s.status.succeeded() {
			var err error
			if s.members, err = health.Read(s.status.Reply); err != nil {
				return nil, fmt.Errorf("A2: the reply to RAFT STATUS PROBE is malformed: %w", err)
			}
			for k := range s.members {
				s.members[k].Asked = indexOf(nodes, i, &s.members[k]) == i
			}
			s.report = health.Judge(s.members)
		}
	}
	return all, nil
}

// contradiction returns an error for the first node whose reported health disagrees with the observed results of GET
// and SET, or nil if all agree.
func contradiction(o outcomes, statements []statement) error {
	for i, s := range statements {
		if err := checkReadiness(o, i, s); err != nil {
			return fmt.Errorf("A1: %s: %w; PING: %v; /readyz: %v", o.nodes[i].Name, err, s.ping, s.readyz)
		}
	}
	for i, s := range statements {
		// A LOADING error is acceptable here. Until a member has loaded the ACL users, it shows its status only to
		// local clients and to clients with a password.
		isLoading := client.ReplyError(s.status.Reply.Str).Code() == "LOADING" && !s.ping.succeeded()
		if s.status.Reply.IsError() && !isLoading {
			return fmt.Errorf("A2: %s refuses RAFT STATUS PROBE: %v", o.nodes[i].Name, s.status)
		}
		if s.members == nil {
			continue
		}
		if err := checkVerdict(o, i, s); err != nil {
			return fmt.Errorf("A2: the status at %s says %q (%s), but %w",
				o.nodes[i].Name, s.report.Headline, s.report.Detail, err)
		}
	}
	return nil
}

// checkReadiness checks that a node's PING and /readyz agree with each other, and with the results of GET and SET
// there (invariant A1).
func checkReadiness(o outcomes, node int, s statement) error {
	own := o.own(node)
	isReady := s.ping.succeeded()
	othersWrite := slices.ContainsFunc(o.all, func(a access) bool {
		return a.shard == own.shard && o.nodes[a.node].Shard == own.shard && a.set.succeeded()
	})
	switch {
	case o.isInconclusive(own), o.nodes[node].Lossy && (s.ping.Err != nil || s.readyz.Err != nil):
		// The auditor's own connection may have caused the failure, so the node cannot be judged.
	case isReady != s.readyz.succeeded():
		return errors.New("PING and /readyz disagree")
	case !isReady && own.isServed():
		return errors.New("the node is not ready although GET and SET succeed")
	case isReady && !own.get.succeeded() && client.ReplyError(own.get.Reply.Str).Code() != "BUSY":
		return errors.New("the node is ready although GET fails")
	case isReady && !own.set.succeeded() && othersWrite:
		return errors.New("the node is ready although SET succeeds only at other nodes")
	}
	return nil
}
