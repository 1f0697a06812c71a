//go:build integration

package deploy

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// site is one Kubernetes namespace with its own fake kubelet, network, DNS server and kube-proxy, so that scenarios
// share only the control plane.
type site struct {
	*controlPlane
	t         *testing.T
	images    map[string]*container // by tag
	namespace string                // also the name of the site's bridge
	gateway   netip.Addr            // the address of the DNS server and of the Service for clients
	dir       string
	tasks     sync.WaitGroup

	mu         sync.Mutex
	pods       map[string]*pod // by name
	held       map[string]bool // the names of the pods whose containers cannot start
	podObjects []podObject
	sets       []statefulSet
	lastIP     netip.Addr
	records    []records // the oldest first
	journal    strings.Builder
}

var siteCount atomic.Int32

func newSite(t *testing.T, k *controlPlane, images map[string]*container) *site {
	number := siteCount.Add(1)
	s := &site{controlPlane: k, t: t, images: images, namespace: fmt.Sprint("site", number), dir: t.TempDir(),
		gateway: netip.AddrFrom4([4]byte{198, 18, byte(number), 1}), pods: map[string]*pod{}, held: map[string]bool{}}
	s.lastIP = s.gateway
	// Give the bridge a fixed MAC address. Otherwise Linux changes that address when pods are added and removed.
	must(t, configureNetwork(`link add name %[1]s address 02:00:00:00:00:01 up type bridge
		address add %[2]s/24 dev %[1]s`, s.namespace, s.gateway))
	must(t, k.call("POST", "/api/v1/namespaces", object{"metadata": object{"name": s.namespace,
		"labels": object{"pod-security.kubernetes.io/enforce": "restricted"}}}, nil))
	eventually(t, "the controller manager", func() error { return s.get("serviceaccounts/default", nil) })
	t.Cleanup(func() {
		s.tasks.Wait()
		if t.Failed() {
			t.Logf("the events and the logs of all pods:\n%s", &s.journal)
		}
	})
	s.startDNS()
	s.startServiceProxy()
	watch(s, "/api/v1", "pods", func(all []podObject) { s.podObjects = all; s.syncPods() })
	watch(s, "/apis/discovery.k8s.io/v1", "endpointslices", s.syncEndpoints)
	watch(s, "/apis/apps/v1", "statefulsets", func(all []statefulSet) { s.sets = all })
	return s
}

// watch calls changed with all objects of a resource after each change, with s.mu held, until the scenario ends.
// Polling instead would overload the API server on a busy machine.
func watch[T any](s *site, group, resource string, changed func(all []T)) {
	path := group + "/namespaces/" + s.namespace + "/" + resource + "?watch=true&resourceVersion="
	byName, version := map[string]T{}, "0"
	follow := func() error {
		stream, err := s.open(s.t.Context(), "GET", path+version, nil)
		if err != nil {
			return err
		}
		defer stream.Close()
		for in := json.NewDecoder(stream); ; {
			var event struct {
				Type   string
				Object json.RawMessage
			}
			var head struct{ Metadata metadata }
			var whole T
			if err := in.Decode(&event); err != nil {
				return err
			}
			if err := errors.Join(unless(event.Type != "ERROR", "%s", event.Object),
				json.Unmarshal(event.Object, &head), json.Unmarshal(event.Object, &whole)); err != nil {
				return err
			}
			byName[head.Metadata.Name], version = whole, head.Metadata.ResourceVersion
			if event.Type == "DELETED" {
				delete(byName, head.Metadata.Name)
			}
			s.mu.Lock()
			changed(slices.Collect(maps.Values(byName)))
			s.mu.Unlock()
		}
	}
	s.tasks.Go(func() {
		for pause(s.t.Context(), pollPeriod) {
			s.note("watch of "+resource, follow())
		}
	})
}

// path returns the API path of a resource of the core group.
func (s *site) path(resource string) string {
	return "/api/v1/namespaces/" + s.namespace + "/" + resource
}

func (s *site) get(resource string, reply any) error {
	return s.call("GET", s.path(resource), nil, reply)
}

func (s *site) create(resource, name string, fields object) {
	fields["metadata"] = object{"name": name}
	must(s.t, s.call("POST", s.path(resource), fields, nil))
}

// tool runs kubectl or Helm in the site's namespace.
func (s *site) tool(args ...string) string {
	s.t.Helper()
	s.note("test", args)
	return output(s.t, s.command(append(args, "--namespace", s.namespace)...))
}

// note adds an event, unless it is nil, to the journal that a failed scenario prints.
func (s *site) note(source string, event any) {
	if event == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintf(&s.journal, "%s %s: %v\n", time.Now().Format("04:05.000"), source, event)
}

// check fails the scenario if err is not nil, and reports whether err is nil. Any goroutine may call check.
func (s *site) check(err error) (ok bool) {
	s.t.Helper()
	if err != nil {
		s.t.Error(err)
	}
	return err == nil
}

// configureNetwork runs the formatted lines as commands of `ip -batch`.
func configureNetwork(format string, args ...any) error {
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(fmt.Sprintf(format, args...) + "\n")
	return runQuietly(cmd)
}

func runQuietly(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, err, out)
	}
	return nil
}
