package health

import (
	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
)

// certificateKinds lists the TLS certificates that a node reports, each with its key in the tls_*_cert_* fields and
// its display name.
var certificateKinds = []struct{ key, name string }{
	{"server", "server certificate"}, {"client", "client certificate"}, {"ca", "CA certificate"},
}

// certificateDue finds certificates that have expired, or that a node considers due for renewal.
func certificateDue(v *view) (found []finding) {
	for _, expired := range []bool{true, false} {
		for _, kind := range certificateKinds {
			left := func(n *Node) figure { return report.Some(n.CertificateSeconds[kind.key]) }
			isDue := func(n *Node) bool { return n.CertificatesDue[kind.key] != "" && left(n).Is(0) == expired }
			nodes := v.where(isDue)
			if len(nodes) == 0 {
				continue
			}

			f := finding{
				Kind: "certificate-expired", Nodes: ids(nodes),
				Headline: "The " + kind.name + " of " + names(nodes) + " has expired",
				Detail:   "New TLS handshakes that depend on the certificate fail, so do not restart any node now.",
			}
			if !expired {
				f.Kind = "certificate-expiring"
				f.Headline = "The " + kind.name + " of " + names(nodes) + " expires in " +
					timeText(minSeconds(nodes, left)*1000)
				f.Detail = "The certificate has not been renewed, or the new certificate was not loaded."
			}
			f.Steps = renewalSteps(nodes, kind.key)
			found = append(found, f)
		}
	}
	return found
}

// certificateRefused finds certificates with which no new connection between nodes can succeed. The existing
// connections hide that fault until a node restarts or the network fails briefly.
func certificateRefused(v *view) []finding {
	nodes := v.where(func(n *Node) bool { return n.TLSCertRefusal != "" })
	if len(nodes) == 0 {
		return nil
	}

	f := finding{
		Kind: "certificate-refused", Nodes: ids(nodes),
		Headline: "Other nodes would refuse the certificate of " + names(nodes),
		Detail:   "New connections between nodes fail, so do not restart any node now.",
	}
	if len(v.nodes) == 1 {
		f.Kind = "certificate-blocks-joins"
		f.Detail = "This node cannot form a cluster with other nodes."
	}
	f.Detail += " The reason at " + nodes[0].Name + ": " + nodes[0].TLSCertRefusal + "."
	text := "On " + names(nodes) + ", install valid certificates of a CA in tls-ca-cert-file. If tls-cert-file lacks " +
		"the usage clientAuth, add a private CA to tls-ca-cert-file on all nodes, and set tls-client-cert-file and " +
		"tls-client-key-file to a certificate from that CA"
	f.Steps = []Step{step(FixCertificate, text, "", nodes...)}
	return []finding{f}
}

// renewalSteps returns one step for each certificate file that must be replaced. key is that of certificateKinds.
func renewalSteps(nodes []*Node, key string) (steps []Step) {
	fileOf := func(n *Node) string { return n.CertificatesDue[key] }
	for _, same := range alike(nodes, fileOf) {
		text := "On " + names(same) + ", replace the certificate in " + fileOf(same[0])
		if key == "ca" { // A CA with a new key would refuse all present certificates.
			text += " with a renewed one for the same key, or remove it if that CA is no longer used"
		}
		steps = append(steps, step(FixCertificate, text+". A node reloads the file within 10 seconds", "", same...))
	}
	return steps
}
