package status

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/health"
)

func TestColumnOfStandInsAppearsOnlyDuringALoan(t *testing.T) {
	nodes := []health.Node{{Name: "fox1", State: health.Down}, {Name: "fox4", State: health.Up, Role: "follower"}}
	if table := (terminal{}).nodes(nodes); strings.Contains(table, headStandIn) {
		t.Errorf("without a loan, the table is:\n%s", table)
	}

	nodes[1].StandsInFor = "fox1"
	table := strings.Join(strings.Fields((terminal{}).nodes(nodes)), " ")
	if !strings.Contains(table, "ROLE STANDS IN FOR") || !strings.Contains(table, "fox4 follower fox1") {
		t.Errorf("during a loan, the table is %q", table)
	}
}
