package setup

import (
	"crypto"
	"crypto/x509"
	"slices"
	"strings"
	"testing"
	"time"
)

const day = 24 * time.Hour

// testCA is a CA that a user supplies.
type testCA struct {
	key           crypto.Signer
	certificate   *x509.Certificate
	keyText, text string
}

func caTemplate(name string, lifetime time.Duration) *x509.Certificate {
	template := newTemplate(name, lifetime)
	template.IsCA = true
	template.KeyUsage = x509.KeyUsageCertSign
	return template
}

// newTestCA returns a CA with a new key. Without an issuer, the CA is a root.
func newTestCA(t *testing.T, template *x509.Certificate, issuer *testCA) *testCA {
	t.Helper()
	key, keyText, err := newKey()
	if err != nil {
		t.Fatal(err)
	}
	return (&testCA{key: key, keyText: keyText}).reissued(t, template, issuer)
}

// reissued returns a CA with the same key and another certificate.
func (ca *testCA) reissued(t *testing.T, template *x509.Certificate, issuer *testCA) *testCA {
	t.Helper()
	if issuer == nil {
		issuer = &testCA{key: ca.key, certificate: template}
	}
	text, err := sign(template, ca.key.Public(), issuer.certificate, issuer.key)
	if err != nil {
		t.Fatal(err)
	}
	return &testCA{ca.key, certificateOf(ca.key, text), ca.keyText, text}
}

// supply returns the command line for a new directory with the CA's key. The file ca.crt has the CA's certificate,
// followed by the text rest.
func (ca *testCA) supply(t *testing.T, rest string) options {
	o := example(t)
	save(t, o.dir+"/secrets/ca.key", ca.keyText)
	save(t, o.dir+"/ca.crt", ca.text+rest)
	return o
}

func poolOf(bundle string) *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(bundle))
	return pool
}

// mustAccept checks the certificates that the node fox1 sends, as a client that trusts only the given CA.
func (ca *testCA) mustAccept(t *testing.T, dir string) {
	t.Helper()
	sent := read(t, dir+"/nodes/fox1/foxtail-tls/node.crt")
	leaf := slices.Collect(certificatesIn(sent))[0]
	check := x509.VerifyOptions{Roots: poolOf(ca.text), Intermediates: poolOf(sent), DNSName: "fox1"}
	if _, err := leaf.Verify(check); err != nil {
		t.Errorf("a client that trusts %s: %v", ca.certificate.Subject, err)
	}
}

func TestExpiredCAIsRefused(t *testing.T) {
	t.Parallel()
	mustRefuse(t, newTestCA(t, caTemplate("old", time.Minute), nil).supply(t, ""), "expired")
}

func TestPrivateKeyInTheFileOfTheCAIsRefused(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t, caTemplate("own", caLifetime), nil)
	for _, key := range []string{
		ca.keyText, "  " + ca.keyText, strings.ReplaceAll(ca.keyText, "PRIVATE KEY", "ENCRYPTED PRIVATE KEY"),
	} {
		o := ca.supply(t, key)
		mustRefuse(t, o, o.dir+"/ca.crt has a private key, but all machines get that file: keep the key in another")
	}

	o := ca.supply(t, "")
	mustRun(t, o)
	save(t, o.dir+"/ca.crt", ca.text+ca.keyText)
	for _, later := range []options{{dir: o.dir}, {dir: o.dir, renews: true}, {dir: o.dir, added: nodesOf("fox4")}} {
		mustRefuse(t, later, o.dir+"/ca.crt has a private key")
	}

	remove(t, o.dir+"/ca.crt")
	nodeCopy := save(t, o.dir+"/nodes/fox1/foxtail-tls/ca.crt", ca.text+ca.keyText)
	mustRefuse(t, o, nodeCopy+" has a private key")
}

func TestNodesSendTheIntermediateCertificates(t *testing.T) {
	t.Parallel()
	root := newTestCA(t, caTemplate("root", caLifetime), nil)
	division := newTestCA(t, caTemplate("division", caLifetime), root)
	expired := division.reissued(t, caTemplate("division", time.Minute), root)
	team := newTestCA(t, caTemplate("team", caLifetime), division)

	for _, rest := range []string{division.text, root.text + division.text, expired.text + division.text} {
		o := team.supply(t, rest)
		for _, run := range []options{o, {dir: o.dir, renews: true}} {
			mustRun(t, run)
			root.mustAccept(t, o.dir)
			sent := read(t, o.dir+"/nodes/fox1/foxtail-tls/node.crt")
			_, intermediates, _ := strings.Cut(sent, "END CERTIFICATE-----\n")
			if intermediates != team.text+division.text {
				t.Errorf("the node's certificate is followed by:\n%s", intermediates)
			}
		}

		before := contents(t, o.dir)
		mustRun(t, o)
		if changed := changedSince(t, before, o.dir); changed != nil {
			t.Errorf("a repetition has changed %v", changed)
		}
	}
}

func TestNodesSendTheRenewalOfAnIntermediateCertificate(t *testing.T) {
	t.Parallel()
	root := newTestCA(t, caTemplate("root", caLifetime), nil)
	team := newTestCA(t, caTemplate("team", 30*day), root)
	renewed := team.reissued(t, caTemplate("team", caLifetime), root)
	later := caTemplate("team", caLifetime)
	later.NotBefore = time.Now().Add(day)
	notYetValid := team.reissued(t, later, root)

	for name, c := range map[string]struct{ bundle, want string }{
		"replaced":      {renewed.text, renewed.text},
		"appended":      {team.text + renewed.text, renewed.text},
		"not yet valid": {team.text + notYetValid.text, team.text},
	} {
		o := team.supply(t, "")
		o.nodes = nodesOf("fox1")
		mustRun(t, o)
		save(t, o.dir+"/ca.crt", c.bundle)

		for _, run := range []options{{dir: o.dir}, {dir: o.dir, renews: true}} {
			mustRun(t, run)
			if !strings.HasSuffix(read(t, o.dir+"/nodes/fox1/foxtail-tls/node.crt"), c.want) {
				t.Errorf("%s: after %+v, the node sends another version of the intermediate certificate", name, run)
			}
		}
	}
}

func TestCAsThatHaveSignedEachOtherStillIssue(t *testing.T) {
	t.Parallel()
	first := newTestCA(t, caTemplate("first", caLifetime), nil)
	second := newTestCA(t, caTemplate("second", caLifetime), first)
	o := first.reissued(t, caTemplate("first", caLifetime), second).supply(t, second.text)
	mustRun(t, o)
	first.mustAccept(t, o.dir)
}

func TestEachRunNamesTheFaultsOfItsCA(t *testing.T) {
	t.Parallel()
	withoutUsage := caTemplate("plain", caLifetime)
	withoutUsage.KeyUsage = 0
	root := newTestCA(t, caTemplate("root", caLifetime), nil)
	plain := newTestCA(t, withoutUsage, nil)
	brief := newTestCA(t, caTemplate("brief", 30*day), nil)
	below := func(issuer *testCA) *testCA { return newTestCA(t, caTemplate("team", caLifetime), issuer) }

	lacksRoot := "Append the root certificate to /etc/haproxy/ca.crt, restart HAProxy"
	lacksUsage := `refuse the CA "CN=plain", because its certificate has no keyUsage`
	expires := `"CN=brief" before it expires on ` + brief.certificate.NotAfter.Format(time.DateOnly)
	for _, c := range []struct {
		options
		want string
	}{
		{example(t), ""},
		{root.supply(t, ""), ""},
		{root.supply(t, plain.text+brief.text), ""},
		{below(root).supply(t, root.text), ""},
		{below(root).supply(t, ""), lacksRoot},
		{plain.supply(t, ""), lacksUsage},
		{below(plain).supply(t, plain.text), lacksUsage},
		{brief.supply(t, ""), expires},
		{below(brief).supply(t, brief.text), expires},
	} {
		c.nodes = nodesOf("fox1")
		for _, run := range []options{c.options, {dir: c.dir, renews: true}, {dir: c.dir, added: nodesOf("fox2")}} {
			out := mustRun(t, run)
			for _, step := range []string{lacksRoot, lacksUsage, expires} {
				if isWanted := step == c.want; strings.Contains(out, step) != isWanted {
					t.Errorf("%+v must print %q: %v\n%s", run, step, isWanted, out)
				}
			}
		}
	}
}

func TestLostCertificateOfTheCAIsTakenFromANode(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t, caTemplate("own", caLifetime), nil)
	o := ca.supply(t, "")
	mustRun(t, o)
	before := contents(t, o.dir)
	remove(t, o.dir+"/ca.crt")
	remove(t, o.dir+"/nodes/fox1/foxtail-tls/ca.crt")

	mustRun(t, options{dir: o.dir})
	if changed := changedSince(t, before, o.dir); changed != nil || read(t, o.dir+"/ca.crt") != ca.text {
		t.Errorf("these files differ from those before the loss: %v", changed)
	}
}

func TestLostCertificateOfTheCAIsCreatedIfNoCopyFits(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t, caTemplate("foxtail-ca", caLifetime), nil)
	expired := ca.reissued(t, caTemplate("foxtail-ca", time.Minute), nil)
	other := newTestCA(t, caTemplate("other", caLifetime), nil)
	for _, unfit := range []*testCA{expired, other} {
		o := ca.supply(t, "")
		o.nodes = nodesOf("fox1")
		mustRun(t, o)
		remove(t, o.dir+"/ca.crt")
		save(t, o.dir+"/nodes/fox1/foxtail-tls/ca.crt", unfit.text)

		mustRun(t, options{dir: o.dir})
		mustRun(t, options{dir: o.dir, renews: true})
		verify(t, o.dir, "fox1", "fox1")
		ca.mustAccept(t, o.dir)
	}
}

func TestCAWithANewSubjectIssuesNewCertificates(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t, caTemplate("before", caLifetime), nil)
	o := ca.supply(t, "")
	mustRun(t, o)

	renamed := ca.reissued(t, caTemplate("after", caLifetime), nil)
	save(t, o.dir+"/ca.crt", renamed.text)
	mustRun(t, options{dir: o.dir})
	renamed.mustAccept(t, o.dir)
}
