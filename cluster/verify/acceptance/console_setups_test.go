//go:build integration

package acceptance

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// trusting returns the option with which the browser accepts one certificate, whose CA it does not know.
func trusting(t *testing.T, certFile, keyFile string) chromedp.ExecAllocatorOption {
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(pair.Leaf.RawSubjectPublicKeyInfo)
	return chromedp.Flag("ignore-certificate-errors-spki-list", base64.StdEncoding.EncodeToString(sum[:]))
}

func TestConsoleWorksWithTLS(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("server")
	b := newTab(t, trusting(t, cert, key))
	c := harness.Start(t, 0)
	var hosts, join []string
	for i, needsCertificate := range []string{"no", "no", "yes"} {
		tlsPort, httpPort := fmt.Sprint(harness.FreePort(t)), fmt.Sprint(harness.FreePort(t))
		c.Add(append([]string{"--node-name", fmt.Sprint("fox", i+1), "--http-port", httpPort, "--tls-port", tlsPort,
			"--tls-cluster", "yes", "--tls-auth-clients", needsCertificate,
			"--tls-ca-cert-file", ca.file, "--tls-cert-file", cert, "--tls-key-file", key}, join...)...)
		if join == nil {
			join = []string{"--join", "127.0.0.1:" + tlsPort}
		}
		hosts = append(hosts, "127.0.0.1:"+httpPort)
	}
	c.WaitVoters(3)
	do(t, c.Nodes[0], "SET", "kept", "1")
	do(t, c.Nodes[0], "CONFIG", "SET", "requirepass", "node-secret")

	if err := page("http://"+hosts[0], nil, 400, "HTTPS"); err != nil {
		t.Errorf("without https://, %v", err)
	}

	b.do(chromedp.Navigate("https://" + hosts[2]))
	b.shows("h1", "The console needs a client certificate")
	b.picture("real-tls-refused", true)

	b.do(chromedp.Navigate("https://" + hosts[0]))
	b.logIn("default", "node-secret")
	b.shows(".votes", "3 of 3 up")
	b.shows("#keys code", "--tls --cacert CA_FILE --askpass")
	b.press("transfer")
	b.shows("#said", "is the leader now")
	b.picture("real-tls", true)

	c.Nodes[0].Kill()
	b.shows("h1", "fox1 does not answer the console")
	b.until(fmt.Sprintf(`document.querySelector('.verdict a[href="https://%s/"]')`, hosts[1]))
	b.do(chromedp.Navigate("https://" + hosts[1]))
	b.logIn("default", "node-secret")
	b.shows(".verdict", "fox1 is down")
	b.picture("real-tls-trouble", true)
	b.hasNoErrors()
}

func TestConsoleShowsFullDisks(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := startConsoleCluster(t, "--dir-quota", "1gb")
	c.do(chromedp.EmulateViewport(1240, 960))
	do(t, c.Nodes[0], "SET", "kept", "1")
	// A node notices a full disk when its log file has to grow. That write fails once a quorum lacks the space.
	large := strings.Repeat("x", 1<<20)
	fill := func(n *harness.Node) {
		do(t, n, "CONFIG", "SET", "dir-quota", "1")
		within(t, harness.WaitMax, "a full disk", func() error {
			say(t, c.Nodes[0], "SET", "kept", large)
			if !strings.Contains(say(t, n, "INFO", "persistence"), "aof_last_write_status:err") {
				return fmt.Errorf("%s still writes", n.Name)
			}
			return nil
		})
	}

	fill(c.Nodes[2])
	c.shows(".votes", "2 of 3 up with a writable disk")
	c.shows("#nodes", "disk full")
	c.shows("#history ol", "The disk of c was full")
	c.until(`servingNode().fields.raft_disk_free_bytes === '0'`)
	c.until(fmt.Sprintf(`!document.querySelector('[data-node="%s"]')`, memberID(t, c.Nodes[2])))
	c.picture("real-disk-full", true)

	fill(c.Nodes[1])
	c.until(`document.title[0] === '✕'`)
	c.shows(".votes", "1 of 3 up with a writable disk")
	c.shows("#keys", "db0\t1\t")
	c.picture("real-disks-full", true)

	for _, n := range c.Nodes[1:] {
		do(t, n, "CONFIG", "SET", "dir-quota", "1gb")
	}
	c.shows(".votes", "3 of 3 up, tolerates 1 failure")
	c.shows("#history ol", "The disk of c had free space again")
	c.hasNoErrors()
}
