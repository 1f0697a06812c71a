package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/internal/metadata"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// usesSites reports whether this node, or a node that has replied in this round, is configured with a site.
func (s *discovery) usesSites() bool {
	return s.cfg.Site != "" || slices.ContainsFunc(s.probes, func(answer probeResult) bool { return answer.site != "" })
}

// mayBootstrapWithSites decides whether this node may begin a new cluster that has sites. The founder is the first node
// of the main site in Config.Join, or the first node of all if there is no main site. Every node must have replied,
// because a missing one may be at the main site, or be a standby that has outlived the other machines.
func (s *discovery) mayBootstrapWithSites(missing []string) error {
	if len(missing) > 0 {
		return fmt.Errorf("no existing cluster found; a cluster with sites begins only when all nodes in --join have "+
			"replied, because a standby may have the data: start %s", strings.Join(missing, ", "))
	}

	var founder probeResult
	sizes := map[metadata.Site]int{}
	isCounted := map[string]bool{}
	for _, answer := range s.probes {
		if answer.err != nil || answer.isSurplus || !answer.isOfFirstShard || isCounted[answer.info.NodeID] {
			continue
		}
		site := metadata.SiteNamed(answer.site)
		if len(sizes) == 0 || site == metadata.MainSite && sizes[site] == 0 {
			founder = answer
		}
		isCounted[answer.info.NodeID] = true
		sizes[site]++
	}

	if isSiteTakenForZone(sizes, metadata.SiteNamed(founder.site), len(isCounted)) {
		return fmt.Errorf("the nodes in --join have the sites %v, so the new cluster would have a single voter, "+
			"because only one site votes: give the nodes the same site, and use availability-zone to name their zones",
			slices.Sorted(maps.Keys(sizes)))
	}
	if founder.info.NodeID != s.id.NodeID {
		return nodestatus.JoinError{Cause: nodestatus.AwaitsFirstNode, Err: fmt.Errorf(
			"no existing cluster found; waiting for the first node of the site %s, %s, to bootstrap one",
			metadata.SiteNamed(founder.site), founder.addr)}
	}
	return nil
}

// isSiteTakenForZone reports whether the sites of a new cluster look like availability zones: the nodes would suffice
// for fault tolerance, but the active site does not. A small main site with one standby site is taken to be intended.
func isSiteTakenForZone(sizes map[metadata.Site]int, active metadata.Site, nodes int) bool {
	isMainAndStandby := active == metadata.MainSite && len(sizes) <= 2
	return nodes >= faultTolerantSize && sizes[active] < faultTolerantSize && !isMainAndStandby
}
