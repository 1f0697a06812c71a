package health

import (
	"fmt"
	"strings"
	"testing"
)

func TestMetadataZoneIsReportedOnlyIfABetterPlacementExists(t *testing.T) {
	for _, c := range []struct{ zones, voters, want string }{
		{"abcabcabc", "1+2+4+5+7", "Zone a has 3 of the metadata group's 5 voters"},
		{"abcabcabc", "1+2+4+5+9", ""},
		{"aaaaaaaaa", "1+2+4+5+7", ""},
		{"abaabaaba", "1+2+4+5+7", ""},
		{"abaa-aaba", "1+2+4+5+7", ""}, // A voter of zone b is down.
		{"aaabbb", "1+2+3+4+5", ""},
	} {
		var lines []string
		for i, zone := range c.zones {
			lines = append(lines, fmt.Sprintf("%s shard=%d availability_zone=%c", up, 1+i/3, zone))
			if zone == '-' {
				lines[i] = fmt.Sprint(down, "shard=", 1+i/3)
			}
		}
		lines[1] += " raft_group_0=term=2,leader=2,voters=" + c.voters
		nodes, err := Read(reply(strings.Join(lines, "\n")))
		if err != nil {
			t.Fatal(err)
		}

		got := ""
		for _, trouble := range Judge(nodes).Troubles {
			if strings.Contains(trouble.Headline, "metadata") {
				got = trouble.Headline
			}
		}
		if got != c.want {
			t.Errorf("zones %s, voters %s: got %q, want %q", c.zones, c.voters, got, c.want)
		}
	}
}
