package startup

import (
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
)

// surveyOf builds a Survey from text, in which "; " separates shards and ", " separates members. A member is "down", or
// "MAXMEMORY POLICY EVICTED_KEYS USED [DERIVED]", where DERIVED is a limit that comes from the container.
func surveyOf(text string) Survey {
	var replies []*report.Node
	shardOf := map[string]uint32{}
	for i, shard := range strings.Split(text, "; ") {
		for member := range strings.SplitSeq(shard, ", ") {
			id := strconv.Itoa(len(shardOf))
			shardOf[id] = firstShard + uint32(i)
			if member != "down" {
				words := strings.Fields(member)
				inForce := words[0]
				if len(words) > 4 {
					inForce = words[4]
				}
				replies = append(replies, &report.Node{
					ID: id, ConfigDigest: "digest", ConfigMaxmemory: words[0] + " " + words[1],
					Maxmemory: int64(number(inForce)), EvictedKeys: int64(number(words[2])),
					MemoryCounted: int64(number(words[3])),
				})
			}
		}
	}
	return NewSurvey(replies, shardOf)
}

func TestUpgradeChoosesTheLimitThatDeletesLeast(t *testing.T) {
	for _, test := range []struct{ name, members, want string }{
		{"one node has a policy", "0 noeviction 0 50, 100 allkeys-lru 0 50", "0 noeviction"},
		{"the limits differ", "200 allkeys-lru 0 50, 100 allkeys-lru 0 50", "200 allkeys-lru"},
		{"the policies differ", "100 allkeys-lru 0 50, 100 volatile-ttl 0 50", "100 volatile-ttl"},
		{"the cluster is evicting", "0 noeviction 7 99, 100 allkeys-lru 7 99", "100 allkeys-lru"},
		{"a former leader has evicted", "0 noeviction 7 300, 100 allkeys-lru 7 300", "0 noeviction"},
		{"a member is down", "down, 100 allkeys-lru 0 50", ""},
		{"a member of an evicting cluster is down", "down, 100 allkeys-lru 7 99", "100 allkeys-lru"},
		{"the limit comes from a container", "0 allkeys-lru 7 99 100", "0 allkeys-lru"},
		{"only another shard is evicting", "0 noeviction 0 300; 100 allkeys-lru 7 99", "0 noeviction"},
		{"another shard has a higher limit", "100 allkeys-lru 7 99; 400 allkeys-lru 0 300", "400 allkeys-lru"},
		{"another shard is down", "100 allkeys-lru 7 99; down", ""},
		{"all shards are evicting", "100 allkeys-lru 7 99, down; 100 allkeys-lru 7 99", "100 allkeys-lru"},
	} {
		got := ""
		if l, ok := surveyOf(test.members).safestLimit(0); ok {
			got = strconv.Itoa(l.bytes) + " " + l.policy
		}
		if got != test.want {
			t.Errorf("%s: the choice is %q, want %q", test.name, got, test.want)
		}
	}
}

func TestUpgradedCacheEvictsBeforeTheChoice(t *testing.T) {
	file := File{Lines: map[string]string{bytesDirective: "100", policyDirective: "allkeys-lru"}}
	for _, test := range []struct {
		name, members string
		want          bool
	}{
		{"a member is down", "down, 100 allkeys-lru 0 50, 100 allkeys-lru 0 50", true},
		{"the member that is down has let the data grow", "down, 100 allkeys-lru 0 110, 100 allkeys-lru 0 110", false},
		{"a running member has no policy", "down, 0 noeviction 0 50, 100 allkeys-lru 0 50", false},
		{"all members agree", "100 allkeys-lru 0 110, 100 allkeys-lru 0 110", true},
		{"another shard has no policy", "100 allkeys-lru 7 101; 0 noeviction 0 300", true},
		{"only another shard is evicting", "0 noeviction 0 300, 100 allkeys-lru 0 300; 100 allkeys-lru 7 99", false},
	} {
		if got := surveyOf(test.members).Confirms(file, firstShard); got != test.want {
			t.Errorf("%s: the limit is confirmed: %v, want %v", test.name, got, test.want)
		}
	}
}
