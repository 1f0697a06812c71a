//go:build integration

package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// TestKubernetes and TestDocker upgrade from this release.
const oldVersion, oldCommit = "0.15.0", "0fcdb6377"

// TestKubernetes runs the procedures of docs/operate/kubernetes.md. Each scenario installs its own Helm release, and
// can run alone: -run TestKubernetes/scale-durable.
//
// A client writes through the Service throughout. Except in the disaster scenarios, the test fails if an acknowledged
// write is lost, if a pause exceeds outageMax, or if the Raft members differ from the pods in the end.
//
// Only the control plane is real. All pods run on one machine, without image pulls, resource limits, seccomp or growing
// restart delays. A volume is a directory in memory, without a size, an access mode or a time to attach. DNS has a
// shorter cache time than CoreDNS, and the Service forwards only port 6379. Backup jobs start without waiting for their
// schedule.
//
//ci:kubernetes
func TestKubernetes(t *testing.T) {
	need(t, "etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "helm", "openssl", "git")
	if !isIsolated(t, buildOldRelease) {
		return
	}
	// Keep all files in memory, so that a busy disk causes no pause. The command ip stores network namespaces in /run.
	mount(t, "tmpfs", os.TempDir(), "tmpfs", 0)
	mount(t, "tmpfs", "/run", "tmpfs", 0)
	images := map[string]*container{node.Version: newContainer(t), oldVersion: newContainer(t)}
	run(t, "cp", oldSource()+"/foxtail", images[oldVersion].root+"/foxtail")
	k := startControlPlane(t)
	try := func(name, values string, scenario func(*helmRelease)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &helmRelease{site: newSite(t, k, images), values: values}
			r.create("secrets", releaseName, object{"stringData": object{"password": releasePassword}})
			r.create("persistentvolumeclaims", "backups", object{"spec": object{
				"accessModes": []string{"ReadWriteMany"}, "resources": object{"requests": object{"storage": "1Gi"}}}})
			scenario(r)
		})
	}
	for name, scenario := range map[string]func(*helmRelease){
		"upgrade": upgradeOldRelease, "rollout": rollOutWhilePodIsDown, "scale": scaleUpAndDown,
		"lost-volume": loseVolumeAndDrain, "recover": loseQuorumAndRecover, "restore": restoreBackup,
	} {
		try(name+"-durable", "", scenario)
		try(name+"-memory", inMemory, scenario)
	}
	try("single", "replicas: 1\n", growFromOneNode)
	try("grace-period", "", outlastGracePeriod)
	try("hung", testClusterValues(t), restartHungNode)
	try("refill", "", refillCorruptedNode)
	try("reinstall", "", reinstallWithOldVolumes)
	try("values", customValues, useCustomValues)
	try("tls", tlsValues, func(r *helmRelease) { useTLS(r, false) })
	try("mutual-tls", tlsValues, func(r *helmRelease) { useTLS(r, true) })
}

const inMemory = "config: {appendonly: no}\n"

// buildOldRelease unpacks the old release from git's history, and builds its program.
func buildOldRelease(t *testing.T) {
	dir := filepath.Join(scratch, oldVersion)
	must(t, os.MkdirAll(dir, 0o755))
	if err := runQuietly(child.Command("git", "-C", module, "archive", "-o", dir+".tar", oldCommit)); err != nil {
		t.Skipf("there is no history here to build version %s: %v", oldVersion, err)
	}
	run(t, "tar", "-C", dir, "-xf", dir+".tar")
	run(t, "env", "CGO_ENABLED=0", "go", "build", "-C", dir, "-trimpath", "-ldflags=-s -w", "-o", "foxtail", ".")
}

func oldSource() string { return filepath.Join(os.Getenv(stagesVariable), oldVersion) }

func upgradeOldRelease(r *helmRelease) {
	r.begin(oldSource() + "/cluster/deploy/helm")
	r.upgrade("image.tag=" + node.Version)
	r.verify(3)
	r.loseVolumes(0)
	r.verify(3)
}

func growFromOneNode(r *helmRelease) {
	r.install(chart)
	r.waitHealthy(1)
	r.ask(0, "SET", "first", "kept")
	old := r.pod(0)
	r.tool("kubectl", "delete", "pod", podName(0))
	r.waitReplaced(0, old)
	for _, size := range []int{1, 3, 1} {
		r.upgrade(fmt.Sprint("replicas=", size))
		r.waitHealthy(size)
		if got := r.ask(size-1, "GET", "first").Str; got != "kept" {
			r.t.Fatalf("with %d nodes, the key has the value %q", size, got)
		}
	}
}

func rollOutWhilePodIsDown(r *helmRelease) {
	r.begin(chart)
	first := r.pod(2)
	repair := r.crash(0)
	r.upgrade("config.maxclients=999")
	// With the policy Parallel, the StatefulSet controller deletes a pod although another pod is down.
	eventually(r.t, "the rollout", func() error { return unless(first.wanted.Err() != nil, "no pod terminates") })
	// Keep the fault active for more than outageMax beyond the minimum duration of the preStop hook.
	time.Sleep(3 * outageMax)
	if first.process.Load() == nil {
		r.t.Errorf("%s has stopped although the quorum depended on it", podName(2))
	}
	repair()
	r.verify(3)
}

func outlastGracePeriod(r *helmRelease) {
	r.begin(chart)
	repair, old := r.crash(0), r.pod(2)
	r.writer.allowOutage(func() {
		r.tool("kubectl", "delete", "pod", podName(2), "--grace-period=8")
		r.waitReplaced(2, old)
	})
	repair()
	r.verify(3)
}

// restartHungNode freezes a node, which then answers neither its probes, nor the preStop hook, nor SIGTERM.
func restartHungNode(r *helmRelease) {
	const restartMax = 2 * time.Minute // The probe fails after about 65 s.

	r.begin(chart)
	hung := r.pod(0)
	hung.isHung.Store(true)
	hung.signal(syscall.SIGSTOP)
	harness.Within(r.t, restartMax, "the restart of "+podName(0), func() error {
		return unless(hung.starts.Load() == 2, "the container has started %d times", hung.starts.Load())
	})

	r.verify(3)
	if r.pod(0) != hung {
		r.t.Errorf("%s was replaced, but only its container should restart", podName(0))
	}
}

func scaleUpAndDown(r *helmRelease) {
	r.begin(chart)
	staying := []*pod{r.pod(0), r.pod(1), r.pod(2)}
	for _, size := range []int{5, 3, 5} { // The last step reuses the volumes of the removed members.
		r.upgrade(fmt.Sprint("replicas=", size))
		r.verify(size)
	}
	for i, p := range staying {
		if r.pod(i) != p || p.starts.Load() != 1 {
			r.t.Errorf("scaling has restarted %s", podName(i))
		}
	}
}

// loseVolumeAndDrain deletes the volume of the bootstrap pod, and evicts the other pods as soon as the new pod is
// ready. The cluster loses its quorum unless the new pod has replaced its old member as a voter by then.
func loseVolumeAndDrain(r *helmRelease) {
	r.begin(chart)
	r.loseVolumes(0)
	r.drain(1, 2)
	r.verify(3)
}

func loseQuorumAndRecover(r *helmRelease) {
	r.begin(chart)
	kept := r.writer.keys()
	r.verify(3) // Make sure that the future survivor has these keys.
	r.writer.allowOutage(func() {
		r.loseVolumes(0, 1)
		r.expectNoCluster(0, 1)
		r.writer.keepOnly(kept)
		r.exec(2, "foxtail", "control", "recover", "--yes")
		r.waitHealthy(3)
	})
	r.verify(3)
}

// expectNoCluster gives empty pods the time to find each other, and checks that they bootstrap no cluster.
func (r *helmRelease) expectNoCluster(ordinals ...int) {
	for _, i := range ordinals {
		eventually(r.t, "the DNS record of "+podName(i), func() error {
			got := r.endpoints(podName(i)+"."+releaseName+"-nodes", dnsDelay+dnsCacheTime)
			return unless(slices.Contains(got, r.pod(i).ip), "the record has %v", got)
		})
	}
	time.Sleep(outageMax) // There is no state to wait for, because the test checks that a bootstrap does not happen.
	for _, i := range ordinals {
		if r.pod(i).isReady.Load() {
			r.t.Fatalf("%s is ready without the data", podName(i))
		}
	}
}

func restoreBackup(r *helmRelease) {
	r.values += backupValues
	r.begin(chart)
	r.backUp("full")
	kept := r.writer.waitForWrites()
	r.backUp("incremental")
	r.writer.allowOutage(func() {
		r.uninstall()
		r.tool("kubectl", "delete", "pvc", "-l", "app="+releaseName)
		r.writer.keepOnly(kept)
		r.values += `
extraVolumes: [{name: restore, persistentVolumeClaim: {claimName: backups}}]
extraVolumeMounts: [{name: restore, mountPath: /restore}]`
		r.install(chart, "--set", "awaitRestore=true")
		r.expectNoCluster(0, 1, 2)
		r.exec(0, "foxtail", "control", "restore", "/restore/db")
		r.waitHealthy(3)
	})
	r.verify(3)
	r.loseVolumes(0) // awaitRestore is still set, and the writes since the restore must survive.
	r.verify(3)
}

func refillCorruptedNode(r *helmRelease) {
	r.begin(chart)
	repair := r.crash(1)
	dir, err := r.claimDir("data-" + podName(1))
	must(r.t, err)
	must(r.t, filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			write(r.t, path, strings.Replace(read(r.t, path), r.writer.keys()[0], "corrupt", 1))
		}
		return err
	}))
	repair()
	r.waitSays(1, "refill", "foxtail", "status", "--ready")
	r.exec(1, "foxtail", "control", "refill")
	r.verify(3)
}

func reinstallWithOldVolumes(r *helmRelease) {
	r.begin(chart)
	r.writer.allowOutage(func() {
		r.uninstall()
		r.install(chart)
		r.waitHealthy(3)
	})
	r.verify(3)
}

// useCustomValues checks that the values reach the pods and the nodes.
func useCustomValues(r *helmRelease) {
	must(r.t, r.call("DELETE", r.path("secrets/"+releaseName), nil, nil))
	r.create("secrets", "other", object{"stringData": object{"word": releasePassword}})
	r.create("secrets", "more", object{"stringData": object{"FOXTAIL_TIMEOUT": "777"}})
	r.install(chart)
	r.waitHealthy(5)
	r.exec(0, "foxtail", "export", "/scratch/dump.rdb")
	for directive, want := range map[string]string{"maxmemory": "1610612736", "maxmemory-policy": "allkeys-lru",
		"slowlog-log-slower-than": "2000000", "appendonly": "yes", "timeout": "777", "maxclients": "888",
		"moving-endpoint": releaseName + "." + r.namespace + ".svc:6379"} {
		if got := r.ask(0, "CONFIG", "GET", directive).Field(directive).Str; got != want {
			r.t.Errorf("%s is %q, want %q", directive, got, want)
		}
	}
	if p := r.pod(0); p.Spec.SecurityContext.RunAsUser != 1000700000 || p.Spec.ServiceAccountName != releaseName ||
		p.Metadata.Labels["team"] != "shop" || p.Metadata.Annotations["note"] != "pod" {
		r.t.Errorf("the pod lacks its user, service account, label or annotation: %+v", p.podObject)
	}
	if v, _ := process.Ask(r.pod(0).ip.String()+":6379", "GET", "a"); !strings.HasPrefix(v.Str, "NOAUTH") {
		r.t.Errorf("GET without the password: got %v, want NOAUTH", v)
	}
}

func useTLS(r *helmRelease, isMutual bool) {
	cert, key := certificate(r.t, "-addext", "subjectAltName=DNS:db,DNS:*.db-nodes")
	r.create("secrets", "certificate", object{"stringData": object{"tls.crt": cert, "tls.key": key, "ca.crt": cert}})
	r.values += backupValues
	r.install(chart, "--set", fmt.Sprint("tls.requireClientCertificates=", isMutual))
	r.waitHealthy(3)
	refused := "foxtail status"
	if isMutual {
		refused += " --tls --cacert /tls/ca.crt db-0.db-nodes:6379"
	}
	if out, err := r.pod(0).exec(r.t.Context(), strings.Fields(refused)...); strings.Contains(out, "of 3 up") {
		r.t.Errorf("%q is served (%v):\n%s", refused, err, out)
	}
	r.backUp("full")
	r.drain(0)
	r.waitHealthy(3)
}
