//go:build integration

package acceptance

import (
	"fmt"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestConsoleShowsSitesAndPromisesAStandbyNoVote(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := startConsoleCluster(t)
	c.lacks("#nodes", "site")

	c.add("d", "--site", "west")
	row := func(i int) string { return fmt.Sprintf("#nodes tr[data-key='%s']", memberID(t, c.Nodes[i])) }
	voter, standby := row(1), row(3)
	c.shows(voter, "site main")
	c.shows(standby, "standby at west")
	c.lacks(standby, "Make leader")

	do(t, c.Nodes[0], "RAFT", "SERVER", "DEMOTE", memberID(t, c.Nodes[3]))
	c.shows(standby, "demoted")
	c.picture("sites", true)
	if clipped := c.text(cutOff); clipped != "" {
		t.Errorf("the page has clipped text:\n%s", clipped)
	}
	do(t, c.Nodes[0], "RAFT", "SERVER", "PROMOTE", memberID(t, c.Nodes[3]))
	c.until(`cluster.nodes.every(node => !node.fields.demoted)`)

	c.Nodes[1].Kill()
	c.until(fmt.Sprintf(`document.querySelector(%q)`, voter+" [data-do=remove]"))
	c.text(fmt.Sprintf(`document.querySelector(%q).click(); ''`, voter+" [data-do=remove]"))
	c.shows("dialog[open]", "Start the new node first")
	c.hasNoErrors()
}
