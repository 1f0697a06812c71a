package hostnames

import (
	"context"
	"net"
	"os"
	"strings"
)

// askResolver looks up a host, and confirms a denial, because a recovery and a cutover take a denied name for a stopped
// server. Package net reports one error for all search domains, so the denial of the bare name hides a failure of the
// host's own domain.
func askResolver(host string) ([]string, error) {
	usual := net.DefaultResolver
	ips, err := usual.LookupHost(context.Background(), host)
	if !isNotFound(err) {
		return ips, err
	}

	// The resolver uses its defaults too if it cannot read the file or the machine's name.
	conf, _ := os.ReadFile("/etc/resolv.conf")
	machine, _ := os.Hostname()
	// Without StrictErrors, the denial for one address family could hide the failure for the other.
	strict := net.Resolver{StrictErrors: true, PreferGo: usual.PreferGo, Dial: usual.Dial}
	return confirmDenial(strict.LookupHost, searchedNames(host, string(conf), machine), err)
}

// lookupFunc is the type of net.Resolver.LookupHost.
type lookupFunc = func(ctx context.Context, host string) ([]string, error)

// confirmDenial returns denial if the name servers deny each of the names, and otherwise the first other result.
func confirmDenial(lookupHost lookupFunc, names []string, denial error) ([]string, error) {
	for _, name := range names {
		if ips, err := lookupHost(context.Background(), name); !isNotFound(err) {
			return ips, err
		}
	}
	return nil, denial
}

// searchedNames returns the absolute names that the resolver tries for a host, given the text of resolv.conf and the
// name of this machine.
func searchedNames(host, conf, machine string) (names []string) {
	if strings.HasSuffix(host, ".") {
		return []string{host}
	}

	var domains []string
	if _, domain, hasDomain := strings.Cut(machine, "."); hasDomain {
		domains = []string{domain}
	}
	for line := range strings.Lines(conf) {
		switch words := strings.Fields(line); {
		case len(words) > 1 && words[0] == "search":
			domains = words[1:]
		case len(words) > 1 && words[0] == "domain":
			domains = words[1:2]
		}
	}

	for _, domain := range domains {
		if domain = strings.TrimSuffix(domain, "."); domain != "" {
			names = append(names, host+"."+domain+".")
		}
	}
	return append(names, host+".")
}
