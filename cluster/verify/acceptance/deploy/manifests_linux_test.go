package deploy

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

func TestComposeMakesACluster(t *testing.T) {
	if !isIsolated(t) {
		return
	}
	var file struct {
		Services map[string]struct {
			Command     []string
			Environment map[string]string
		}
	}
	readYAML(t, files+"compose.yaml", &file)
	names := slices.Sorted(maps.Keys(file.Services))
	var nodes []*container
	for _, name := range names {
		c := newContainer(t)
		c.useTmpfs()
		for key, value := range file.Services[name].Environment {
			c.env = append(c.env, key+"="+os.Expand(value, func(string) string { return "secret" }))
		}
		nodes = append(nodes, c)
	}
	nameNodes(nodes, names)
	for i, c := range nodes {
		c.run(file.Services[names[i]].Command...)
	}
	for _, c := range nodes {
		c.waitHealthy()
	}
	succeeds(t, "fox3", func() *exec.Cmd { return nodes[0].command("foxtail", "status") })
}

// page returns a function that fetches url, and returns an error unless the response is successful and contains
// mention. Like the kubelet, it neither verifies nor presents a certificate.
func page(url, mention string, timeout time.Duration) func() error {
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	return func() error {
		reply, err := (&http.Client{Transport: transport, Timeout: timeout}).Get(url)
		if err != nil {
			return err
		}
		defer reply.Body.Close()
		text, err := io.ReadAll(reply.Body)
		if reply.StatusCode != http.StatusOK || !strings.Contains(string(text), mention) {
			return errors.Join(err, fmt.Errorf("%s: %s", reply.Status, text))
		}
		return nil
	}
}

// startScrapeTargets starts three containers with the names that prometheus.yaml lists.
func startScrapeTargets(t *testing.T) {
	var nodes []*container
	var names []string
	for i := range 3 {
		// Kubernetes sets the last two variables for a Service with the name foxtail, and the node must ignore them.
		nodes = append(nodes, newContainer(t, "FOXTAIL_REQUIREPASS=secret",
			"FOXTAIL_PORT=tcp://127.0.0.9:6379", "FOXTAIL_SERVICE_HOST=127.0.0.9"))
		names = append(names, fmt.Sprint("fox", i+1))
	}
	hosts := t.TempDir() + "/hosts"
	write(t, hosts, nameNodes(nodes, names))
	mount(t, hosts, "/etc/hosts", "", syscall.MS_BIND)
	for _, c := range nodes {
		c.useTmpfs()
		c.run("--join", strings.Join(names, ":6379,")+":6379")
	}
	for _, c := range nodes {
		c.waitHealthy()
	}
}

func TestNodesAreScraped(t *testing.T) {
	need(t, "prometheus")
	if !isIsolated(t) {
		return
	}
	startScrapeTargets(t)
	dir := t.TempDir()
	write(t, dir+"/foxtail-password", "secret")
	write(t, dir+"/alerts.yaml", read(t, files+"alerts.yaml"))
	// These nodes use neither TLS nor ACL users, so the test edits prometheus.yaml. The tests of the manual cover the
	// unchanged file.
	quick := strings.NewReplacer("15s", "1s",
		"scheme:", "# scheme:", "tls_config:", "# tls_config:", "username: prometheus", "username: default")
	write(t, dir+"/prometheus.yaml", quick.Replace(read(t, files+"prometheus.yaml")))
	start(t, exec.Command("prometheus", "--config.file", dir+"/prometheus.yaml", "--storage.tsdb.path", dir+"/data",
		"--web.listen-address", "127.0.0.1:9090"))
	query := func(expression, mention string) {
		at := "http://127.0.0.1:9090/api/v1/query?query=" + url.QueryEscape(expression)
		harness.Within(t, harness.WaitMax, expression, page(at, mention, harness.WaitMax))
	}
	// The alert tests use the made-up series in goodDay, so check that real nodes export the same metrics and labels.
	for name := range goodDay {
		metric, _, _ := strings.Cut(strings.Fields(name)[1], "{")
		query(`count(`+metric+`{job="foxtail"}) > bool 0`, `"1"]`)
	}
	query(`sum(up)`, `"3"]`)
	query(`count(foxtail_disk_free_bytes <= foxtail_disk_size_bytes)`, `"3"]`)
	query(`count(redis_errors_total{err="OOM"} == 0)`, `"3"]`)
	var alerts struct {
		Groups []struct{ Rules []struct{ Expr string } }
	}
	readYAML(t, files+"alerts.yaml", &alerts)
	for _, rule := range alerts.Groups[0].Rules {
		query(rule.Expr, `"result":[]`)
	}
}
