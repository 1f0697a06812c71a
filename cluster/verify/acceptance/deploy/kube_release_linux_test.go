//go:build integration

package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	releaseName     = "db"
	releasePassword = `a "secret" $(HOSTNAME)`
)

// helmRelease is the Helm release of one scenario. Its methods are the operations that an administrator would perform.
type helmRelease struct {
	*site
	values string
	status []string // the command that the chart's notes give to verify the cluster
	writer *writer
}

func podName(ordinal int) string { return fmt.Sprint(releaseName, "-", ordinal) }

// install installs a chart with the release's values, and does not wait for the pods.
func (r *helmRelease) install(chart string, flags ...string) {
	write(r.t, r.dir+"/values.yaml", r.values)
	notes := r.tool(append([]string{"helm", "install", releaseName, chart, "-f", r.dir + "/values.yaml"}, flags...)...)
	_, line, _ := strings.Cut(notes, " exec "+podName(0)+" -- ")
	line, _, _ = strings.Cut(line, "\n")
	r.status = strings.Fields(line)
}

// begin installs a three-node cluster, and starts a client that writes until the scenario ends.
func (r *helmRelease) begin(chart string) {
	r.t.Helper()
	r.install(chart)
	r.waitHealthy(3)
	r.writer = startWriter(r.site)
	r.verify(3)
}

func (r *helmRelease) upgrade(settings string) {
	r.tool("helm", "upgrade", releaseName, chart, "--reuse-values", "--set", settings)
}

// uninstall removes the release, and waits until its pods are gone, which must take much less than their grace period.
func (r *helmRelease) uninstall() {
	r.tool("helm", "uninstall", releaseName)
	eventually(r.t, "the end of all pods", func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		return unless(len(r.pods) == 0, "%d pods remain", len(r.pods))
	})
}

// unless returns an error unless a condition holds.
func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// pod waits until a pod exists, and returns it.
func (r *helmRelease) pod(ordinal int) (p *pod) {
	eventually(r.t, podName(ordinal), func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		p = r.pods[podName(ordinal)]
		return unless(p != nil, "the pod does not exist")
	})
	return p
}

// waitReplaced waits until the pod old has been replaced by a running pod with the same ordinal.
func (r *helmRelease) waitReplaced(ordinal int, old *pod) {
	eventually(r.t, "a new "+podName(ordinal), func() error {
		p := r.pod(ordinal)
		return unless(p != old && p.process.Load() != nil, "no new pod runs")
	})
}

// exec runs a command in a pod once. The command must succeed.
func (r *helmRelease) exec(ordinal int, args ...string) {
	r.t.Helper()
	r.note("test", args)
	ctx, cancel := context.WithTimeout(r.t.Context(), kubeWaitMax)
	defer cancel()
	if out, err := r.pod(ordinal).exec(ctx, args...); err != nil {
		r.t.Fatalf("%s in %s: %v\n%s", args, podName(ordinal), err, out)
	}
}

// waitSays repeats a command in a pod until its output contains mention. It ignores the exit code.
func (r *helmRelease) waitSays(ordinal int, mention string, args ...string) {
	r.t.Helper()
	eventually(r.t, fmt.Sprintf("%q from %s", mention, args), func() error {
		out, err := r.pod(ordinal).exec(r.t.Context(), args...)
		return unless(strings.Contains(out, mention), "%v\n%s", err, out)
	})
}

// waitRolledOut waits until Kubernetes regards the StatefulSet as complete, as kubectl rollout status does.
func (r *helmRelease) waitRolledOut(size int) {
	r.t.Helper()
	var wanted statefulSet
	must(r.t, r.call("GET", "/apis/apps/v1/namespaces/"+r.namespace+"/statefulsets/"+releaseName, nil, &wanted))
	isComplete := func(set statefulSet) bool {
		st := set.Status
		return st.ObservedGeneration == wanted.Metadata.Generation &&
			st.Replicas == size && st.ReadyReplicas == size && st.UpdatedReplicas == size
	}
	eventually(r.t, "the rollout", func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		return unless(slices.ContainsFunc(r.sets, isComplete), "got %+v, want %d pods", r.sets, size)
	})
}

// waitHealthy waits until the rollout is complete, and foxtail status reports that all size nodes are up.
func (r *helmRelease) waitHealthy(size int) {
	r.t.Helper()
	r.waitRolledOut(size)
	r.waitSays(0, fmt.Sprintf("%d of %[1]d up", size), r.status...)
}

// ask sends a command to a pod, and repeats the command while the node cannot serve.
func (r *helmRelease) ask(ordinal int, args ...string) (reply client.Value) {
	r.t.Helper()
	eventually(r.t, args[0]+" at "+podName(ordinal), func() error {
		conn, err := logIn(r.pod(ordinal).ip.String() + ":6379")
		if err != nil {
			return err
		}
		defer conn.Close()
		reply, err = conn.Do(args...)
		return errors.Join(err, unless(!reply.IsError(), "%s", reply.Str))
	})
	return reply
}

// verify checks at every pod that the Raft members are exactly the pods, and that no acknowledged write is lost.
func (r *helmRelease) verify(size int) {
	r.t.Helper()
	r.waitHealthy(size)
	keys := r.writer.waitForWrites()
	for i := range size {
		eventually(r.t, "members that equal the pods", func() error {
			members := r.ask(i, "RAFT", "SERVER", "LIST")
			ok := len(members.Elems) == size
			for other := range size {
				ok = ok && strings.Contains(fmt.Sprint(members), podName(other)+".")
			}
			return unless(ok, "%s has the members %v", podName(i), members)
		})
		if found := r.ask(i, append([]string{"EXISTS"}, keys...)...).Int; int(found) != len(keys) {
			r.t.Fatalf("%s has only %d of %d acknowledged writes", podName(i), found, len(keys))
		}
	}
}

// crash kills the container of a pod, and lets no pod of that name start until repair is called.
func (r *helmRelease) crash(ordinal int) (repair func()) {
	hold := func(on bool) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.held[podName(ordinal)] = on
	}
	hold(true)
	p := r.pod(ordinal)
	p.signal(syscall.SIGKILL)
	eventually(r.t, "the crash", func() error { return unless(p.process.Load() == nil, "the container runs") })
	return func() { hold(false) }
}

// loseVolumes crashes pods, deletes them and their PersistentVolumeClaims as the manual describes, and waits for the
// new pods.
func (r *helmRelease) loseVolumes(ordinals ...int) {
	repairs := map[int]func(){}
	for _, i := range ordinals {
		repairs[i] = r.crash(i)
	}
	for _, i := range ordinals {
		old := r.pod(i)
		r.tool("kubectl", "delete", "pvc/data-"+podName(i), "pod/"+podName(i))
		repairs[i]()
		r.waitReplaced(i, old)
	}
}

// evict asks for an eviction, as kubectl drain does.
func (r *helmRelease) evict(ordinal int) error {
	return r.call("POST", r.path("pods/"+podName(ordinal)+"/eviction"),
		object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": podName(ordinal)}}, nil)
}

// drain evicts each pod as soon as the disruption budget allows.
func (r *helmRelease) drain(ordinals ...int) {
	for _, i := range ordinals {
		old := r.pod(i)
		eventually(r.t, "the eviction of "+podName(i), func() error { return r.evict(i) })
		if err := r.evict((i + 1) % 3); err == nil || !strings.Contains(err.Error(), "disruption budget") {
			r.t.Fatalf("a second eviction: got %v, want a refusal by the disruption budget", err)
		}
		r.waitReplaced(i, old)
	}
}

// backupValues are Helm values that make the backup CronJob write to the claim "backups". Its schedule is February 29,
// so in practice it runs only when the test triggers it.
const backupValues = `
backup: {schedule: "0 0 29 2 *", destination: /backup/db, existingClaim: backups, keep: 30d}
`

// backUp triggers the backup CronJob immediately. The job's first attempt must succeed.
func (r *helmRelease) backUp(job string) {
	r.waitForService()
	r.tool("kubectl", "create", "job", job, "--from=cronjob/"+releaseName+"-backup")
	eventually(r.t, "the backup", func() error {
		var got struct {
			Status struct{ Succeeded, Failed int }
		}
		err := r.call("GET", "/apis/batch/v1/namespaces/"+r.namespace+"/jobs/"+job, nil, &got)
		if got.Status.Failed > 0 {
			r.t.Fatal("the backup has failed")
		}
		return errors.Join(err, unless(got.Status.Succeeded == 1, "the job has not finished"))
	})
}
