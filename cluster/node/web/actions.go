package web

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
	"github.com/laurocaetano/foxtail/resp/health"
)

// The node decides which buttons the console shows, and gives the page a digest of the state on which each button
// depends. An action returns that digest, and the node refuses the action unless it would still offer the same. A
// dialog that was left open therefore cannot remove a member that has returned meanwhile.

// action is what a button in the row of a member does.
type action struct {
	command []string // followed by the member's ID
	// state describes what the operator relies on. ok is false if the action does not suit the member.
	state func(c *clusterView, n *health.Node) (text string, ok bool)
}

var actions = map[string]action{
	"transfer": {[]string{"RAFT", "TRANSFER"}, transferState},
	"snapshot": {[]string{"RAFT", "SNAPSHOT", "NOW"}, snapshotState},
	"remove":   {[]string{"RAFT", "SERVER", "REMOVE"}, removalState},
}

// clusterView is the cluster as the node that serves the console sees it.
type clusterView struct {
	nodes  []health.Node
	report health.Report
	own    string // the ID of the serving node; empty if the user may not run INFO
}

func (c *clusterView) byID(id string) *health.Node {
	if i := slices.IndexFunc(c.nodes, func(n health.Node) bool { return n.ID == id }); i >= 0 {
		return &c.nodes[i]
	}
	return nil
}

func canWrite(n *health.Node) bool {
	return n.State != health.Down && n.AOFLastWriteStatus != report.Failed
}

// snapshotState excludes an in-memory node, which writes no files.
func snapshotState(_ *clusterView, n *health.Node) (string, bool) {
	return "", canWrite(n) && !n.AOFEnabled.Is(false)
}

// transferState returns the present leader. RAFT TRANSFER works only within the shard of the serving node.
func transferState(c *clusterView, n *health.Node) (leader string, ok bool) {
	ownShard := int64(0)
	if own := c.byID(c.own); own != nil {
		ownShard = own.Shard
	}
	for _, m := range c.nodes {
		if m.Role == "leader" && m.Shard == ownShard {
			leader += m.ID
		}
	}
	return leader, canWrite(n) && n.Voter && n.Role == "follower" && n.Shard == ownShard
}

// removalState returns why the member is absent, and which members of its shard vote and run.
func removalState(c *clusterView, n *health.Node) (text string, ok bool) {
	text = string(n.Absence)
	for _, m := range c.nodes {
		if m.Shard == n.Shard {
			text += fmt.Sprintln(m.ID, m.Voter, m.State == health.Down)
		}
	}
	lacksQuorum := slices.ContainsFunc(c.report.Troubles, func(t health.Trouble) bool { return t.Kind == "no-majority" })
	return text, n.State == health.Down && n.Absence != health.Refused && !lacksQuorum
}

// digest returns the value with which the page must request an action, or "" if the action does not suit the member.
func (c *clusterView) digest(a action, n *health.Node) string {
	text, ok := a.state(c, n)
	if !ok {
		return ""
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text)))
}

// permits reports whether the user may run the command of an action.
func (c *clusterView) permits(a action) bool {
	name := strings.ToLower(a.command[0] + "|" + a.command[1])
	return !slices.ContainsFunc(c.nodes, func(n health.Node) bool {
		return slices.Contains(n.UserDenied, name)
	})
}

// offers returns the digests of the actions that suit a member and that the user may run, by the member's ID and the
// action's name.
func (c *clusterView) offers() map[string]map[string]string {
	all := map[string]map[string]string{}
	for i := range c.nodes {
		n := &c.nodes[i]
		all[n.ID] = map[string]string{}
		for name, a := range actions {
			if digest := c.digest(a, n); digest != "" && c.permits(a) {
				all[n.ID][name] = digest
			}
		}
	}
	return all
}

// isUnchanged reports whether the action still suits the member with the given ID, in the state that the operator saw.
// downSeconds is for how long the member had been down then, which reveals a return in the meantime.
func (c *clusterView) isUnchanged(a action, id, seen string, downSeconds int64) bool {
	n := c.byID(id)
	if n == nil || seen == "" || seen != c.digest(a, n) {
		return false
	}
	return !n.DownSeconds.IsSet || n.DownSeconds.Value >= downSeconds
}
