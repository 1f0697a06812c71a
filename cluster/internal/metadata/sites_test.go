package metadata

import (
	"crypto/ed25519"
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// opOfNode returns an operation with the attributes that a node reports.
func opOfNode(kind string, number int, site Site, shard uint32) Op {
	id := strconv.Itoa(number)
	return Op{
		Kind: kind, NodeID: id, Addr: nodestatus.Addr{Host: "h" + id, BusPort: 1}, Level: SitesLevel, Site: site,
		Shard: shard, Key: make([]byte, ed25519.PublicKeySize), ClusterID: "c", MaxVoters: 5, Groups: 1,
	}
}

// refusalOf applies an operation, and returns its refusal, or nil.
func refusalOf(t *testing.T, m *State, op Op) error {
	t.Helper()
	result, err := m.ApplyEntry(EncodeOp(op), 0)
	if err != nil {
		t.Fatal(err)
	}
	return result.Refusal
}

func mustApply(t *testing.T, m *State, ops ...Op) {
	t.Helper()
	for _, op := range ops {
		if err := refusalOf(t, m, op); err != nil {
			t.Fatalf("%+v: %v", op, err)
		}
	}
}

// metaWithSites returns the metadata of one shard, in which the node with the number i has the site sites[i-1].
func metaWithSites(t *testing.T, sites ...Site) *State {
	m := New(SitesLevel, new(uint64))
	mustApply(t, m, opOfNode("init", 1, sites[0], 0), Op{Kind: "level", Level: SitesLevel})
	for i, site := range sites[1:] {
		mustApply(t, m, opOfNode("admit", i+2, site, 0))
	}
	return m
}

func requireWanted(t *testing.T, m *State, want ...uint64) {
	t.Helper()
	for _, g := range m.Groups {
		if !slices.Equal(g.Voters, want) {
			t.Fatalf("the desired voters of group %d are %v, want %v", g.ID, g.Voters, want)
		}
	}
}

// An operator's request lacks the site, whether the node is new or is a standby already.
func TestStandbyThatAnOperatorAdmitsKeepsNoVote(t *testing.T) {
	m := metaWithSites(t, MainSite, MainSite)
	byOperator := opOfNode("admit", 3, MainSite, 0)
	byOperator.Key = nil
	mustApply(t, m, byOperator, opOfNode("admit", 3, "west", 0))
	if got := m.WantedVoters(FirstShard); slices.Contains(got, 3) {
		t.Fatalf("the desired voters are %v", got)
	}

	mustApply(t, m, byOperator)
	if !m.IsStandby(FirstShard, 3) {
		t.Error("the repeated request has erased the site")
	}
}

func TestPromotionOnlyLiftsTheDemotionOfAStandby(t *testing.T) {
	m := metaWithSites(t, MainSite, "west")
	mustApply(t, m, Op{Kind: "voter", NodeID: "2", NonVoter: true})
	if err := refusalOf(t, m, Op{Kind: "switchover", Site: "west"}); !errors.Is(err, ErrRefused) {
		t.Errorf("a switchover to a demoted node ends with %v", err)
	}

	mustApply(t, m, Op{Kind: "voter", NodeID: "2"})
	requireWanted(t, m, 1)
	mustApply(t, m, Op{Kind: "switchover", Site: "west"})
	requireWanted(t, m, 2)
}

func TestPlanOfASwitchoverChangesNothing(t *testing.T) {
	m := metaWithSites(t, MainSite, MainSite, MainSite, "west", "west", "west", "west")
	plan, err := m.PlanSwitchover("west")
	if err != nil || !slices.Equal(plan[FirstShard].Voters, []uint64{4, 5, 6}) {
		t.Errorf("the plan is %+v, %v", plan, err)
	}
	requireWanted(t, m, 1, 2, 3)
}

func TestNewShardBeginsAtTheActiveSite(t *testing.T) {
	m := metaWithSites(t, MainSite, "west")
	if err := refusalOf(t, m, opOfNode("admit", 3, "west", 2)); !errors.Is(err, ErrRefused) {
		t.Errorf("a standby adds a shard with %v", err)
	}

	mustApply(t, m, opOfNode("admit", 3, MainSite, 2), opOfNode("admit", 4, "west", 2))
	if err := refusalOf(t, m, Op{Kind: "found", NodeID: "4"}); !errors.Is(err, ErrRefused) {
		t.Errorf("a standby bootstraps the shard with %v", err)
	}
	mustApply(t, m, Op{Kind: "found", NodeID: "3"})
}

func TestSuccessorTakesNoVoteToTheStandby(t *testing.T) {
	m := metaWithSites(t, "west", "west", "west", MainSite)
	successor := opOfNode("admit", 2, MainSite, 0)
	successor.NodeID, successor.Replaces = "5", 2
	if err := refusalOf(t, m, successor); !errors.Is(err, ErrRefused) {
		t.Errorf("a rebuilt voter without its site is admitted with %v", err)
	}

	successor.Site = "renamed"
	mustApply(t, m, successor)
	requireWanted(t, m, 1, 3, 5)
}

// metaWithTwoShards returns metadata in which the nodes 1 to 3 have the first shard, and the nodes 4 to 6 the second.
func metaWithTwoShards(t *testing.T) *State {
	m := metaWithSites(t, MainSite, MainSite, MainSite)
	mustApply(t, m, opOfNode("admit", 4, MainSite, 2), opOfNode("admit", 5, MainSite, 2),
		opOfNode("admit", 6, MainSite, 2))
	return m
}

func TestRenamingASiteKeepsTheVotersOfTheMetadata(t *testing.T) {
	m := metaWithTwoShards(t)
	want := len(m.WantedVoters(Group))
	for _, number := range []int{1, 4, 2, 5, 3, 6} {
		mustApply(t, m, opOfNode("addr", number, "east", 0))
		if got := m.WantedVoters(Group); len(got) != want {
			t.Fatalf("after the restart of node %d, the desired voters are %v, want %d voters", number, got, want)
		}
	}
}

// An in-memory node returns from each restart as a successor.
func TestSuccessorsRenameTheSiteOfTwoShards(t *testing.T) {
	m := metaWithTwoShards(t)
	for old := 1; old <= 6; old++ {
		successor := opOfNode("admit", old, "east", m.ByNumber(uint64(old)).Shard)
		successor.NodeID, successor.Replaces = "successor"+successor.NodeID, uint64(old)
		mustApply(t, m, successor)
	}
	if got := m.WantedVoters(2); !slices.Equal(got, []uint64{10, 11, 12}) {
		t.Errorf("the desired voters of the second shard are %v", got)
	}
}

// An operator's request lacks the site, so the new member would otherwise count for the main site.
func TestSuccessorsThatAnOperatorAdmitsKeepTheActiveSite(t *testing.T) {
	m := metaWithSites(t, "west", "west", "west", MainSite, MainSite, MainSite)
	for _, old := range []int{2, 3} {
		successor := opOfNode("admit", old, MainSite, 0)
		successor.NodeID, successor.Replaces, successor.Key = "successor"+successor.NodeID, uint64(old), nil
		mustApply(t, m, successor)
	}
	requireWanted(t, m, 1, 7, 8)
}

func TestSmallerSizeLeavesTheActiveSiteAVoter(t *testing.T) {
	m := metaWithSites(t, MainSite, MainSite, "west")
	mustApply(t, m, Op{Kind: "voter", NodeID: "2"}, Op{Kind: "voter", NodeID: "1", NonVoter: true})
	for _, number := range []int{2, 1} {
		report := opOfNode("addr", number, MainSite, 0)
		report.Name, report.Size = "fox-"+strconv.Itoa(number-1), 1
		mustApply(t, m, report)
	}
	requireWanted(t, m, 2)
}
