package setup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// checkSite returns an error unless a node's site is in the form that withSites stores.
func checkSite(name string) error {
	parsed, err := nodestatus.ParseSite(name)
	if err == nil && parsed != name {
		return fmt.Errorf("write the site %s in lower case", name)
	}
	return err
}

func (n node) site() string { return cmp.Or(n.Site, nodestatus.MainSite) }

func (n node) isAtMainSite() bool { return n.site() == nodestatus.MainSite }

// sitesOf returns the names of the sites of the nodes, in the order of their first nodes.
func sitesOf(nodes []node) (sites []string) {
	for _, n := range nodes {
		if !slices.Contains(sites, n.site()) {
			sites = append(sites, n.site())
		}
	}
	return sites
}

func (s *spec) sites() []string { return sitesOf(s.Nodes) }

func (s *spec) hasSites() bool { return len(s.nodesAt(nodestatus.MainSite)) < len(s.Nodes) }

func (s *spec) nodesAt(site string) []node {
	return slices.DeleteFunc(slices.Clone(s.Nodes), func(n node) bool { return n.site() != site })
}

// withSites returns the nodes of --add with their sites. The argument site is empty without --site. A node with the
// name of a member keeps that member's site, because a mistake would otherwise move a vote to a distant machine.
func (s *spec) withSites(added []node, site string) ([]node, error) {
	added = slices.Clone(added)
	for i := range added {
		n := &added[i]
		at := slices.IndexFunc(s.Nodes, func(member node) bool { return member.Name == n.Name })
		switch {
		case at >= 0 && site != "" && site != s.Nodes[at].site():
			return nil, fmt.Errorf("the node %s belongs to the site %s. Leave out --site, or give a node of the site "+
				"%s another name", n.Name, s.Nodes[at].site(), site)
		case at >= 0:
			n.Site = s.Nodes[at].Site
		case site != nodestatus.MainSite:
			n.Site = site
		}
	}
	return added, nil
}

// haproxyFileOf returns the name of the HAProxy configuration for the applications at a site.
func haproxyFileOf(site string) string {
	if site == nodestatus.MainSite {
		return haproxyFile
	}
	return "haproxy-" + site + ".cfg"
}

// siteLines returns the directive site of a node, if the cluster has sites. The main site is named too, because a node
// with that directive bootstraps only when all nodes in join have replied, including a standby that is cut off.
func (s *spec) siteLines(n node) []string {
	if !s.hasSites() {
		return nil
	}
	return []string{"site " + n.site()}
}
