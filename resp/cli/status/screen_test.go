package status

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
	"github.com/laurocaetano/foxtail/resp/health"
)

func TestColumnOfStandInsAppearsOnlyDuringALoan(t *testing.T) {
	nodes := []health.Node{{Name: "fox1", State: health.Down}, {Name: "fox4", State: health.Up, Role: "follower"}}
	if table := (terminal{}).nodes(nodes); strings.Contains(table, "STANDS IN FOR") {
		t.Errorf("without a loan, the table is:\n%s", table)
	}

	nodes[1].VotesOf = "fox1"
	table := strings.Join(strings.Fields((terminal{}).nodes(nodes)), " ")
	if !strings.Contains(table, "ROLE STANDS IN FOR") || !strings.Contains(table, "fox4 follower fox1") {
		t.Errorf("during a loan, the table is %q", table)
	}
}

func TestTableShowsSitesAndDemotions(t *testing.T) {
	nodes := []health.Node{
		{Name: "fox1", State: health.Up, Role: "learner", Demoted: true},
		{Name: "dr1", State: health.Down, Absence: health.Ended},
	}
	if table := (terminal{}).nodes(nodes); strings.Contains(table, "SITE") {
		t.Errorf("without sites, the table is:\n%s", table)
	}

	nodes[0].Site = "main"
	nodes[1].Siting = report.Siting{Site: "west", Standby: true}
	table := strings.Join(strings.Fields((terminal{}).nodes(nodes)), " ")
	if !strings.Contains(table, "fox1 learner (demoted) main") || !strings.Contains(table, "dr1 down west (standby)") {
		t.Errorf("with sites, the table is %q", table)
	}
	if got := describeNode(&nodes[1]); got.Site != "west" || !got.IsStandby || !describeNode(&nodes[0]).IsDemoted {
		t.Errorf("the JSON lacks the site or the demotion: %+v", got)
	}
}
