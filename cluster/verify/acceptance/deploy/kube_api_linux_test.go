//go:build integration

package deploy

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

const (
	apiServer = "https://127.0.0.1:6443"
	apiToken  = "token-of-the-test"
	// machineName is the name of the only Kubernetes Node, on which all pods run.
	machineName = "machine"
	// kubeWaitMax bounds each wait for Kubernetes, of which the longest is a rollout on a busy machine.
	kubeWaitMax = 3 * time.Minute
	// pollPeriod is the minimum time between two checks of a condition.
	pollPeriod = 250 * time.Millisecond
)

// controlPlane is a real Kubernetes control plane: etcd, the API server and the controller manager.
type controlPlane struct {
	home   string // contains the kubeconfig, and the caches of kubectl and Helm
	client *http.Client
}

// startControlPlane starts the Kubernetes control plane without a cloud provider. The test must already run in its own
// namespaces (see isIsolated).
func startControlPlane(t *testing.T) *controlPlane {
	if routes := run(t, "ip", "route"); routes != "" {
		t.Fatalf("the network namespace must have no route, but has: %s", routes)
	}
	home := t.TempDir()
	cert, key := certificate(t, "-addext", "subjectAltName=IP:127.0.0.1")
	write(t, home+"/cert", cert)
	write(t, home+"/key", key)
	write(t, home+"/tokens", apiToken+",admin,admin,system:masters\n")
	write(t, home+"/.kube/config", fmt.Sprintf(`
clusters: [{name: test, cluster: {server: %q, certificate-authority: ../cert}}]
users: [{name: test, user: {token: %q}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
current-context: test`, apiServer, apiToken))
	trusted := &tls.Config{RootCAs: x509.NewCertPool()}
	trusted.RootCAs.AppendCertsFromPEM([]byte(cert))
	transport := &http.Transport{TLSClientConfig: trusted, ForceAttemptHTTP2: true}
	k := &controlPlane{home, &http.Client{Transport: transport}}
	launch := func(line string) {
		cmd := k.command(strings.Fields(line)...)
		cmd.Dir = home
		start(t, cmd)
	}
	launch(`etcd --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379
		--listen-peer-urls=http://127.0.0.1:2380 --logger=zap --log-level=error`)
	launch(`kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address=198.19.1.1
		--endpoint-reconciler-type=none --service-cluster-ip-range=198.19.0.0/24 --token-auth-file=tokens
		--tls-cert-file=cert --tls-private-key-file=key --enable-priority-and-fairness=false
		--service-account-key-file=cert --service-account-signing-key-file=key --service-account-issuer=` + apiServer)
	eventually(t, "the API server", func() error { return k.call("GET", "/readyz", nil, nil) })
	launch(`kube-controller-manager --kubeconfig=.kube/config --leader-elect=false --secure-port=0 --controllers=` +
		"statefulset,endpointslice,disruption,serviceaccount,garbagecollector,pvc-protection,cronjob,job")
	must(t, k.call("POST", "/api/v1/nodes", object{"metadata": object{"name": machineName}}, nil))
	return k
}

// command returns a command that sees neither the user's configuration nor the user's environment.
func (k *controlPlane) command(args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = []string{"HOME=" + k.home, "GOGC=400"}
	return cmd
}

// object is a JSON object in a request.
type object = map[string]any

// open sends a request to the API server, and returns the body of a successful response.
func (k *controlPlane) open(ctx context.Context, method, path string, body object) (io.ReadCloser, error) {
	var text bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&text).Encode(body); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, apiServer+path, &text)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+apiToken)
	if method == "PATCH" {
		request.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	response, err := k.client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= 300 {
		reason, err := io.ReadAll(response.Body)
		return nil, errors.Join(fmt.Errorf("%s %s: %s", method, path, reason), err, response.Body.Close())
	}
	return response.Body, nil
}

// call sends a request to the API server, and decodes the response into reply unless reply is nil.
func (k *controlPlane) call(method, path string, body object, reply any) error {
	ctx, cancel := context.WithTimeout(context.Background(), kubeWaitMax)
	defer cancel()
	response, err := k.open(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer response.Close()
	if reply == nil {
		return nil
	}
	return json.NewDecoder(response).Decode(reply)
}

// eventually waits until a condition returns nil.
func eventually(t *testing.T, what string, condition func() error) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(min(pollPeriod+time.Since(began)/5, time.Second)) {
		if err := condition(); err == nil {
			return
		} else if time.Since(began) > kubeWaitMax {
			t.Fatalf("waiting for %s: after %v: %v", what, kubeWaitMax, err)
		}
	}
}

// pause waits for a time, and returns false if the context ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// The following types mirror Kubernetes objects, with only the fields that the fake kubelet, DNS and kube-proxy use.

type metadata struct {
	Name, UID, ResourceVersion string
	Generation                 int
	Labels, Annotations        map[string]string
	DeletionTimestamp          string
	DeletionGracePeriodSeconds int
}

type podObject struct {
	Metadata metadata
	Spec     struct {
		Subdomain, RestartPolicy, ServiceAccountName string
		TerminationGracePeriodSeconds                int

		SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup uint32 }
		Containers      []containerSpec
		Volumes         []volumeSpec
	}
}

type containerSpec struct {
	Image string
	Args  []string
	Env   []struct {
		Name, Value string
		ValueFrom   struct {
			SecretKeyRef struct{ Name, Key string }
			FieldRef     struct{ FieldPath string }
		}
	}
	EnvFrom []struct{ SecretRef struct{ Name string } }
	Ports   []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts []struct{ Name, MountPath string }
	Lifecycle    struct {
		PreStop struct {
			Sleep struct{ Seconds int }
			Exec  struct{ Command []string }
		}
	}
	ReadinessProbe, LivenessProbe *probeSpec
}

type probeSpec struct {
	HTTPGet struct{ Path, Port, Scheme string }

	PeriodSeconds, TimeoutSeconds, FailureThreshold int
	TerminationGracePeriodSeconds                   int // if 0, the pod's grace period applies
}

type volumeSpec struct {
	Name                  string
	PersistentVolumeClaim struct{ ClaimName string }
	ConfigMap             struct{ Name string }
	Secret                struct {
		SecretName  string
		DefaultMode os.FileMode
	}
}

type statefulSet struct {
	Metadata metadata
	Status   struct{ ObservedGeneration, Replicas, ReadyReplicas, UpdatedReplicas int }
}

type endpointSlice struct {
	Metadata  metadata
	Endpoints []struct {
		Addresses  []netip.Addr
		Hostname   string
		Conditions struct{ Ready bool }
	}
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
