package acceptance

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// page fetches url, and returns an error unless the response has the given status and contains mention.
func page(url string, secure *tls.Config, status int, mention string) error {
	c := http.Client{Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}, Timeout: harness.WaitMax}
	r, err := c.Get(url)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err == nil && (r.StatusCode != status || !strings.Contains(string(text), mention)) {
		err = fmt.Errorf("%s: got %s, %q, want %d with %q", url, r.Status, text, status, mention)
	}
	return err
}

//ci:race
func TestHTTPPortServesProbesAndMetrics(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	port := harness.FreePort(t)
	c := harness.Start(t, 1, "--http-port", fmt.Sprint(port), "--maxclients", "3")
	do(t, c.Nodes[0], "SET", "a", "1")
	do(t, c.Nodes[0], "ACL", "SETUSER", "watcher", "on", ">pw", "+info")
	do(t, c.Nodes[0], "ACL", "SETUSER", "other", "on", ">pw", "+get")
	garbage, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	defer garbage.Close()
	if _, err := garbage.Write([]byte("*1\r\n$4\r\nPING\r\n\x00\xff")); err != nil {
		t.Fatal(err)
	}
	at := func(login, path string) string { return fmt.Sprintf("http://%s127.0.0.1:%d%s", login, port, path) }
	get := func(login, path string, status int, mention string) {
		t.Helper()
		if err := page(at(login, path), nil, status, mention); err != nil {
			t.Error(err)
		}
	}
	get("", "/livez", 200, "ok")
	get("", "/readyz", 200, "ok")
	for range 5 { // There are more scrapes than maxclients allows at once, so each scrape must release its session.
		get("", "/metrics", 200, `redis_db_keys{db="db0"} 1`)
	}
	do(t, c.Nodes[0], "CONFIG", "SET", "requirepass", "secret")
	get("", "/readyz", 200, "ok")
	get("", "/metrics", 401, "NOAUTH")
	get("default:wrong@", "/metrics", 401, "WRONGPASS")
	get("other:pw@", "/metrics", 403, "NOPERM")
	get("watcher:pw@", "/metrics", 200, "redis_up 1\n")
	get("default:secret@", "/metrics", 200, "redis_slowlog_length ")
}

func TestNodeWithoutMajorityIsNotReady(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("server")
	c := harness.Start(t, 1)
	port := harness.FreePort(t)
	n := c.Add("--http-port", fmt.Sprint(port), "--tls-port", fmt.Sprint(harness.FreePort(t)), "--tls-ca-cert-file", ca.file, "--tls-cert-file", cert, "--tls-key-file", key)
	at := fmt.Sprintf("https://127.0.0.1:%d", port)
	stranger := ca.client("")
	within(t, harness.WaitMax, "readiness", func() error { return page(at+"/readyz", stranger, 200, "ok") })
	c.Nodes[0].Kill()
	within(t, harness.WaitMax, "no leader", func() error { return page(at+"/readyz", stranger, 503, "no leader") })
	if err := errors.Join(page(at+"/livez", stranger, 200, "ok"), page(at+"/metrics", stranger, 403, "certificate"),
		page(at+"/metrics", ca.client("prometheus"), 200, "foxtail_raft_leader_known 0\n")); err != nil {
		t.Error(err)
	}
	if got := say(t, n, "PING"); !strings.HasPrefix(got, "MASTERDOWN") {
		t.Error(got)
	}
}

// A node with a full disk reports that it is not ready, so that clients move to a node with free space. A single node
// stays ready, because it can still serve reads.
func TestReadinessWithFullDisk(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	port := harness.FreePort(t)
	at := fmt.Sprintf("http://127.0.0.1:%d/readyz", port)
	args := []string{"--http-port", fmt.Sprint(port), "--dir-quota", "1gb"}
	ready := func(code int, text string) func() error {
		return func() error { return page(at, nil, code, text) }
	}
	value := strings.Repeat("x", 8<<20) // The value is large enough to make the log file grow.
	c := harness.Start(t, 1)
	n := c.Add(args...)
	within(t, harness.WaitMax, "readiness", ready(200, "ok"))
	do(t, n, "CONFIG", "SET", "dir-quota", "1")
	within(t, harness.WaitMax, "the disk to be full", func() error {
		do(t, c.Nodes[0], "SET", "a", value)
		return ready(503, "disk refuses writes")()
	})
	do(t, n, "CONFIG", "SET", "dir-quota", "1gb")
	within(t, harness.WaitMax, "readiness again", ready(200, "ok"))
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}

	alone := harness.Start(t, 1, args...).Nodes[0]
	do(t, alone, "CONFIG", "SET", "dir-quota", "1")
	within(t, harness.WaitMax, "the disk to be full", func() error {
		_, err := harness.Ask(alone.Addr(), "SET", "a", value)
		if err == nil || !strings.Contains(err.Error(), "NOSPACE") {
			return fmt.Errorf("SET: %v", err)
		}
		return nil
	})
	if err := ready(200, "ok")(); err != nil {
		t.Error(err)
	}
}
