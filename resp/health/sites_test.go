package health

import (
	"fmt"
	"strings"
	"testing"
)

func TestFindingsOnSites(t *testing.T) {
	const (
		voter   = up + "site=main "
		standby = "site=west standby=1 voter=0 role=learner "
		dr      = up + standby
		former  = up + "site=main standby=1 voter=0 role=learner "
		archive = "archive=/backup archive_enabled=1"
	)
	for name, c := range map[string]struct {
		lines      []string
		kinds      string
		has, lacks string // substrings of the report, separated by |
	}{
		"healthy":        {[]string{voter, voter, voter, dr + "standby_lag_seconds=1", dr, dr}, "", "tolerates 1", ""},
		"one and one":    {[]string{voter, dr}, "", "west is a standby, at fox2.example.org:6379.", ""},
		"dead voter":     {[]string{voter, voter, down + "site=main", dr}, "node-down", "empty node", "stands in"},
		"demoted":        {[]string{up, up, down, up + "voter=0 demoted=1"}, "node-down", "empty node", ""},
		"two voters":     {[]string{voter, voter, dr}, "two-votes", "Add a third node", ""},
		"after failover": {[]string{up + "site=west", up + "site=west", former}, "two-votes", "--site west", ""},
		"dead standby": {[]string{voter, voter, voter, down + standby + "standby_lag_seconds=90"},
			"node-down standby-behind", "tolerates 1|writes of the last 2 minutes|would lose|--site west",
			"no fault tolerance"},
		"dead service": {[]string{voter, voter, voter, down + service + standby},
			"node-down", "directive site west", ""},
		"two standbys are behind": {[]string{voter, voter, voter, dr + "standby_lag_seconds=7",
			dr + "standby_lag_seconds=7"}, "standby-behind", "The standbys fox4 and fox5 lack", ""},
		"one standby is behind": {[]string{voter, voter, voter, dr + "standby_lag_seconds=7", dr},
			"standby-behind", "fox4 lacks acknowledged writes of the last 7 seconds|only fox5 has", "would lose"},
		"standby in a free zone": {[]string{voter + "availability_zone=a", voter + "availability_zone=a",
			voter + "availability_zone=b", dr + "availability_zone=c"}, "same-zone", "Add a node", ""},
		"no archive": {[]string{voter + archive, voter + archive, voter + archive, dr + "archive_enabled=0"},
			"archive-missing", "not configured on fox4|failover", ""},
		"unfinished": {[]string{voter + "standby=1", up + "site=west voter=0 joins=1"}, "joining switchover-unfinished",
			"switchover to the site west|RAFT SWITCHOVER west|RAFT SWITCHOVER main", ""},
		"changed site": {[]string{voter, voter, up + "site=west standby=1 desired=1"}, "two-sites",
			"fox3 has a vote outside the site main|RAFT SWITCHOVER main", ""},
		"shards differ": {[]string{voter + "shard=1", up + "site=west shard=2"}, "two-sites",
			"RAFT SWITCHOVER main|RAFT SWITCHOVER west", ""},
		"failback":          {[]string{up + "site=west", former, former, former}, "failback-due", "SWITCHOVER main", ""},
		"failback too soon": {[]string{up + "site=west", former, former, former + down}, "node-down", "", "SWITCHOVER"},
		"sites for zones":   {[]string{voter, dr, dr + "site=east"}, "sites-too-small", "availability-zone", ""},
		"shard without a standby": {[]string{voter + "shard=1", dr + "shard=1", voter + "shard=2"}, "sites-too-small",
			"The standby site west has no node (shard 2)|would lose|--site west --shard 2", ""},
		"only the second shard has a standby": {[]string{voter + "shard=1", voter + "shard=2", dr + "shard=2"},
			"sites-too-small", "has no node (shard 1)", "--shard"},
		"each shard has a standby": {[]string{voter + "shard=1", dr + "shard=1", voter + "shard=2", dr + "shard=2"},
			"", "", ""},
		"changed site with shards": {[]string{voter + "shard=1", voter + "shard=1",
			up + "site=west standby=1 desired=1 shard=1", voter + "shard=2"}, "two-sites", "", ""},
		"lost quorum": {[]string{leaderless + standby, leaderless + "site=main", down + "site=main", down + "site=main"},
			"no-majority", "stop fox2, force a new quorum", ""},
	} {
		r, _ := judgeLines(t, c.lines...)
		var kinds []string
		for _, trouble := range r.Troubles {
			kinds = append(kinds, string(trouble.Kind))
		}
		text := fmt.Sprint(r)
		if got := strings.Join(kinds, " "); got != c.kinds {
			t.Errorf("%s: the findings are %q, want %q: %s", name, got, c.kinds, text)
		}
		for part := range strings.SplitSeq(c.has, "|") {
			if !strings.Contains(text, part) {
				t.Errorf("%s: %q is not in: %s", name, part, text)
			}
		}
		if strings.Contains(text, "PROMOTE") || c.lacks != "" && strings.Contains(text, c.lacks) {
			t.Errorf("%s: the report has PROMOTE or %q: %s", name, c.lacks, text)
		}
	}
}
