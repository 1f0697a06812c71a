package setup

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
)

// defaultSite is the default of the directive site.
const defaultSite = "main"

var siteName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,63}$`)

func checkSite(name string) error {
	if !siteName.MatchString(name) {
		return fmt.Errorf("the site %q must start with a letter or a digit, and have at most 64 letters, digits, "+
			"dots, hyphens and underscores", name)
	}
	return nil
}

func (n node) site() string { return cmp.Or(n.Site, defaultSite) }

func (n node) isAtDefaultSite() bool { return n.site() == defaultSite }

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
		case site != defaultSite:
			n.Site = site
		}
	}
	return added, nil
}

// haproxyFileOf returns the name of the HAProxy configuration for the applications at a site.
func haproxyFileOf(site string) string {
	if site == defaultSite {
		return haproxyFile
	}
	return "haproxy-" + site + ".cfg"
}
