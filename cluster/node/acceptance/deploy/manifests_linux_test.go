package deploy

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/config"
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

type statefulSet struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		ServiceName string `yaml:"serviceName"`
		Replicas    int
		Template    struct {
			Metadata struct{ Annotations map[string]string }
			Spec     struct {
				Grace      int64 `yaml:"terminationGracePeriodSeconds"`
				Containers []podContainer
				Volumes    []podVolume
			}
		}
	}
}

type podVolume struct {
	Name   string
	Secret struct {
		Name string      `yaml:"secretName"`
		Mode os.FileMode `yaml:"defaultMode"`
	}
}

type podContainer struct {
	Args []string
	Env  []struct {
		Name, Value string
		From        struct {
			Secret struct{ Name, Key string } `yaml:"secretKeyRef"`
		} `yaml:"valueFrom"`
	}
	Ports []struct {
		Name string
		Port int `yaml:"containerPort"`
	}
	Readiness probe `yaml:"readinessProbe"`
	Liveness  probe `yaml:"livenessProbe"`
	Lifecycle struct {
		PreStop struct{ Sleep struct{ Seconds int64 } } `yaml:"preStop"`
	}
	Mounts []struct {
		Name string
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
}

type probe struct {
	Get struct{ Path, Port, Scheme string } `yaml:"httpGet"`
}

func statefulSetOf(t *testing.T, manifests string) (set statefulSet) {
	for in := yaml.NewDecoder(strings.NewReader(manifests)); set.Kind != "StatefulSet"; {
		must(t, in.Decode(&set))
	}
	return set
}

func TestPodsLeaveTheirServiceBeforeTheyStop(t *testing.T) {
	pod := statefulSetOf(t, read(t, plainManifests)).Spec.Template
	sleep, stop := pod.Spec.Containers[0].Lifecycle.PreStop.Sleep.Seconds, config.New().Int("shutdown-timeout")
	if sleep < 2 || sleep+stop >= pod.Spec.Grace {
		t.Errorf("a pod serves on for %d s, may take %d s to stop, and is killed after %d", sleep, stop, pod.Spec.Grace)
	}
	if pod.Metadata.Annotations["prometheus.io/scrape"] != "" {
		t.Error("scrapes that an annotation asks for have no login")
	}
}

// page returns a condition: a page is there, and has a text.
// Like the kubelet, page neither verifies nor presents a certificate.
func page(url, mention string) func() error {
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	return func() error {
		reply, err := (&http.Client{Transport: transport}).Get(url)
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

// secrets has the data of Kubernetes Secrets, by name and key.
type secrets map[string]map[string]string

// newPod returns a container with the environment and the volumes of a pod of the set.
func newPod(t *testing.T, set statefulSet, given secrets) *container {
	pod := set.Spec.Template.Spec
	c := newContainer(t, "FOXTAIL_PORT=tcp://10.0.0.1:6379", "FOXTAIL_SERVICE_HOST=10.0.0.1") // of the service
	values := map[string]string{}
	for _, v := range pod.Containers[0].Env {
		value := cmp.Or(values[v.Value], v.Value, given[v.From.Secret.Name][v.From.Secret.Key])
		if value == "" {
			t.Fatalf("%s needs the missing Secret %+v", v.Name, v.From.Secret)
		}
		values["$("+v.Name+")"], c.env = value, append(c.env, v.Name+"="+value)
	}
	mount(t, c.root, c.root, "", syscall.MS_BIND)
	for _, m := range pod.Containers[0].Mounts {
		must(t, os.MkdirAll(c.root+m.Path, 0o755))
		mount(t, "tmpfs", c.root+m.Path, "tmpfs", 0)
		for _, v := range pod.Volumes {
			if v.Name != m.Name {
				continue
			}
			for key, text := range given[v.Secret.Name] {
				path := filepath.Join(c.root, m.Path, key)
				must(t, os.WriteFile(path, []byte(text), v.Secret.Mode))
				must(t, os.Chown(path, 0, int(c.user.Gid))) // fsGroup
			}
		}
	}
	return c
}

// startPods starts the pods of the set, which can write to their volumes only, and waits until their probes succeed.
func startPods(t *testing.T, set statefulSet, given secrets) (pods []*container) {
	spec := set.Spec.Template.Spec.Containers[0]
	var names []string
	for i := range set.Spec.Replicas {
		pods = append(pods, newPod(t, set, given))
		names = append(names, fmt.Sprintf("%s-%d.%s", set.Metadata.Name, i, set.Spec.ServiceName))
	}
	hosts := t.TempDir() + "/hosts"
	write(t, hosts, nameNodes(pods, names))
	mount(t, hosts, "/etc/hosts", "", syscall.MS_BIND)
	for _, c := range pods {
		must(t, syscall.Mount("", c.root, "", syscall.MS_REMOUNT|syscall.MS_BIND|syscall.MS_RDONLY, ""))
		c.run(spec.Args...)
	}
	ports := map[string]int{}
	for _, p := range spec.Ports {
		ports[p.Name] = p.Port
	}
	for i := range pods {
		for _, p := range []probe{spec.Liveness, spec.Readiness} {
			at := fmt.Sprintf("%s://127.0.0.%d:%d%s", strings.ToLower(p.Get.Scheme), i+1, ports[p.Get.Port], p.Get.Path)
			harness.Within(t, harness.WaitMax, at, page(at, "ok"))
		}
	}
	return pods
}

func TestPodsAreReadyAndScraped(t *testing.T) {
	need(t, "prometheus")
	if !isIsolated(t) {
		return
	}
	pods := startPods(t, statefulSetOf(t, read(t, plainManifests)), secrets{"foxtail": {"password": "secret"}})
	dir := t.TempDir()
	output(t, pods[0].command("foxtail", "export", "/tmp/dump.rdb"))

	write(t, dir+"/secrets/foxtail/password", "secret")
	write(t, dir+"/alerts.yaml", read(t, files+"alerts.yaml"))
	quick := strings.NewReplacer("/etc/prometheus", dir, "15s", "1s")
	write(t, dir+"/prometheus.yaml", quick.Replace(read(t, files+"prometheus.yaml")))
	start(t, exec.Command("prometheus", "--config.file", dir+"/prometheus.yaml", "--storage.tsdb.path", dir+"/data",
		"--web.listen-address", "127.0.0.1:9090"))
	query := func(expression, mention string) {
		at := "http://127.0.0.1:9090/api/v1/query?query=" + url.QueryEscape(expression)
		harness.Within(t, harness.WaitMax, expression, page(at, mention))
	}
	// The good day that the alerts are tested with has the names and the labels of real nodes.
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
