package setup

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The names and hosts that this file accepts need no quotes in a configuration, a profile, YAML or a shell, and no
// program takes them for a flag.

// node is a member of the cluster.
type node struct {
	Name string `json:"name"`
	Host string `json:"host"` // a DNS name or an IP address
	// Site is omitted for the main site, so that a file without sites stays readable for older versions.
	Site string `json:"site,omitempty"`
}

// parseNode splits NAME or NAME=HOST, and leaves the validation to checkNodes.
func parseNode(text string) node {
	name, host, hasHost := strings.Cut(text, "=")
	if !hasHost {
		host = name
	}
	return node{Name: name, Host: host}
}

// String returns the node as the command line gives it.
func (n node) String() string {
	if n.Name == n.Host {
		return n.Name
	}
	return n.Name + "=" + n.Host
}

func (n node) address(port int64) string {
	return net.JoinHostPort(n.Host, strconv.FormatInt(port, 10))
}

func (n node) isIPv6() bool { return strings.Contains(n.Host, ":") }

// hasName ignores case, because the name is also a directory, and some file systems ignore case.
func (n node) hasName(name string) bool { return strings.EqualFold(n.Name, name) }

func (n node) hasHost(host string) bool {
	ip := net.ParseIP(host)
	return strings.EqualFold(n.Host, host) || ip != nil && ip.Equal(net.ParseIP(n.Host))
}

const (
	hostLengthMax = 253
	dnsLabel      = `[A-Za-z0-9]([\w-]{0,61}[A-Za-z0-9])?`
)

var (
	nodeName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,252}$`)
	dnsName  = regexp.MustCompile(`^` + dnsLabel + `(\.` + dnsLabel + `)*$`)
	// A name whose last label is a number is a mistyped IP address.
	numericEnd = regexp.MustCompile(`(^|\.)\d+$`)
	s3Location = regexp.MustCompile(`^s3://[A-Za-z0-9][\w.-]*(/|$)`)
)

func isHost(text string) bool {
	if ip, err := netip.ParseAddr(text); err == nil {
		return ip.Zone() == "" && !ip.IsUnspecified() && !ip.IsMulticast()
	}
	return len(text) <= hostLengthMax && dnsName.MatchString(text) && !numericEnd.MatchString(text)
}

// checkNodes returns an error unless each node has a valid name and host that no other node has.
func checkNodes(nodes []node) error {
	for i, n := range nodes {
		if _, _, err := net.SplitHostPort(n.Host); err == nil {
			return fmt.Errorf("node %q: give the host without a port. All nodes use the same port, which tls-port "+
				"in the file of --config changes", n)
		}
		if !nodeName.MatchString(n.Name) {
			return fmt.Errorf("node %q: give NAME or NAME=HOST. A name starts with a letter or a digit, and has at "+
				"most 253 letters, digits, dots, hyphens and underscores", n)
		}
		if !isHost(n.Host) {
			return fmt.Errorf("node %q: %q is neither a DNS name nor the IP address of a machine. Give NAME=HOST "+
				"if the host differs from the name", n, n.Host)
		}

		if err := checkSite(n.site()); err != nil {
			return fmt.Errorf("node %q: %w", n, err)
		}

		for _, other := range nodes[:i] {
			if other.hasName(n.Name) {
				return fmt.Errorf("the nodes %s and %s have the same name", other, n)
			}
			if other.hasHost(n.Host) {
				return fmt.Errorf("the nodes %s and %s have the same host", other, n)
			}
		}
	}
	return nil
}

func checkCertificateNames(names []string) error {
	for _, name := range names {
		domain, isWildcard := strings.CutPrefix(name, "*.")
		if !isHost(domain) || isWildcard && net.ParseIP(domain) != nil {
			return fmt.Errorf("the certificate name %q is neither a DNS name nor an IP address", name)
		}
	}
	return nil
}

// checkArchive accepts an empty text, for a cluster without an archive. Its errors do not quote a URL, which may
// contain a password.
func checkArchive(archive string) error {
	switch {
	case !isPrintable(archive):
		return errors.New("the archive's destination has a control character or is not UTF-8")
	case archive == "" || s3Location.MatchString(archive):
		return nil
	case strings.Contains(archive, "://"):
		return errors.New("the archive's URL must have the form s3://BUCKET/PREFIX, without credentials")
	case !path.IsAbs(archive):
		return fmt.Errorf("the archive %q must be an absolute path on the nodes, or s3://BUCKET/PREFIX", archive)
	}
	return nil
}

// checkDirectoryName refuses a backslash, because GNU tar would expand it in the printed commands.
func checkDirectoryName(dir string) error {
	if dir == "" || !isPrintable(dir) || strings.Contains(dir, `\`) {
		return fmt.Errorf("the name of the directory, %q, must not be empty, and must have neither a control "+
			"character nor a backslash", dir)
	}
	return nil
}

func isPrintable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) })
}
