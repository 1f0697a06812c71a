package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

func TestPageLearnsWhichNodesHaveMissedItsCommands(t *testing.T) {
	l := newLinkedNodes(t, 3)
	l.setMembers(2, false)
	h := l.nodes[0]
	page := h.dial()
	page.ServePage()
	l.ask(page, "CLIENT", "LIST")
	expectCoverage(t, page, "unanswered_nodes:\r\n")

	// Only the second node gets the question.
	page.expectPending("SLOWLOG", "GET")
	l.inFlight = l.inFlight[:1]
	l.deliver()
	h.now.Mono += 2 * peerReplyTimeout
	h.turn(page)
	page.takeOutput()
	expectCoverage(t, page, "unanswered_nodes:3\r\n")

	l.advanceSeconds(1)
	later := h.dial()
	later.ServePage()
	expectCoverage(t, later, "unanswered_nodes:\r\n")
	if got := h.dial().do("INFO", "everything"); strings.Contains(got, "Coverage") {
		t.Errorf("a client gets the section of the pages:\n%s", got)
	}
}

func expectCoverage(t *testing.T, page *testConn, want string) {
	t.Helper()
	if got := page.do("INFO", "coverage"); !strings.Contains(got, want) {
		t.Errorf("the coverage is %q, want %q", got, want)
	}
}

func TestOnlyALeaderThatServesReadsCountsTheKeysOfItsShard(t *testing.T) {
	h := newHarness(t)
	leaders := []*nodestatus.Member{
		1: {Number: 91, Serves: true},
		2: nil,
		3: {Number: 93, Serving: nodestatus.Serving{Unavailable: true, Reads: string(causeLoading)}},
		4: {Number: 94}, // It has not caught up yet.
		5: {Number: 95, Serving: nodestatus.Serving{Unavailable: true, Writes: string(causeDiskFull)}},
	}
	source := &infoSource{Server: h.srv}
	for number := 1; number < len(leaders); number++ {
		source.shards = append(source.shards, shardSummary{Shard: Shard{Number: uint32(number)}, leader: leaders[number]})
	}
	if got := numberList(source.uncountedShards()); got != "2 3 4" {
		t.Errorf("the uncounted shards are %q, want 2 3 4", got)
	}
}
