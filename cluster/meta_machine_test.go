package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/internal/metadata"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestMetadataGroupSurvivesAZone(t *testing.T) {
	tier.Medium(t)
	for name, start := range map[string]struct {
		level    int
		hasZones bool
	}{
		"new cluster":         {metadata.ZoneVotesLevel, true},
		"upgraded cluster":    {metadata.ZoneVotesLevel - 1, true},
		"zones are set later": {metadata.ZoneVotesLevel, false},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "new cluster" {
				tier.Medium(t)
			}
			now := start
			c := newTestCluster(t, 11, 3, func(cfg *Config) {
				i := uint32(cfg.Announce.Host[1] - '1')
				cfg.Level = now.level
				if i >= 3 {
					cfg.Shard = 1 + i/3
				}
				if now.hasZones {
					cfg.Zone = fmt.Sprint("zone", i%3)
				}
			})
			for i := 4; i <= 9; i++ {
				c.addNode()
				c.join(i, 1)
			}
			c.until("all shards have three voters", 20*time.Second,
				func() bool { return c.hasVoters(2, 4, 5, 6) && c.hasVoters(3, 7, 8, 9) })

			now.level = metadata.ZoneVotesLevel
			now.hasZones = true
			if now != start {
				if got := c.node(1).n.meta.WantedVoters(0); !slices.Equal(got, []uint64{1, 2, 4, 5, 7}) {
					t.Fatalf("nodes %v vote, unlike in the released versions", got)
				}
				for i := 1; i <= 9; i++ {
					c.kill(i)
					c.restart(i)
					c.until("the node is back", 20*time.Second, func() bool { return c.node(i).n.Status().Ready })
				}
			}
			c.run(10 * time.Second)

			for _, i := range []int{1, 4, 7} {
				c.kill(i)
			}
			if _, err := c.wantMove(2, 3, 2); err != nil {
				t.Errorf("without the first zone: %v", err)
			}
		})
	}
}

// An older version placed the voters of the metadata group without regard to shards. After the upgrade, the votes are
// spread over the shards, so the metadata stays writable without the first shard.
func TestMetadataVotersAreRelocatedAfterUpgrade(t *testing.T) {
	tier.Medium(t)
	level := metadata.ShardLevel
	c := newTestCluster(t, 11, 3, func(cfg *Config) {
		cfg.Level = level
		if cfg.Announce.Host > "n3" {
			cfg.Shard = 1 + uint32(cfg.Announce.Host[1]-'1')/3
		}
	})
	for i := 4; i <= 9; i++ {
		c.addNode()
		c.join(i, 1)
	}
	c.until("all shards have three voters", 20*time.Second,
		func() bool { return c.hasVoters(2, 4, 5, 6) && c.hasVoters(3, 7, 8, 9) })
	voters := func() []uint64 { return c.node(1).n.groups.byID(0).conf.GetVoters() }
	if got := voters(); !slices.Equal(got, []uint64{1, 2, 3, 4, 5}) {
		t.Fatalf("nodes %v vote", got)
	}
	level = metadata.ShardVotesLevel
	for i := range c.nodes {
		c.kill(i + 1)
		c.restart(i + 1)
		c.until("the node is back", 20*time.Second, func() bool { return c.node(i + 1).n.Status().Ready })
	}
	c.until("the votes are spread", 20*time.Second,
		func() bool { return slices.Equal(voters(), []uint64{1, 2, 4, 5, 7}) })
	c.until("no node is in the joint configuration, which needs the first shard", 20*time.Second, func() bool {
		return !slices.ContainsFunc(c.nodes, func(d *testNode) bool {
			conf := d.n.groups.byID(0).conf
			return !slices.Equal(conf.GetVoters(), voters()) || len(conf.GetVotersOutgoing()) > 0
		})
	})
	for _, i := range []int{1, 2, 3} {
		c.kill(i)
	}
	if _, err := c.wantMove(4, 3, 2); err != nil {
		t.Errorf("without the first shard: %v", err)
	}
}
