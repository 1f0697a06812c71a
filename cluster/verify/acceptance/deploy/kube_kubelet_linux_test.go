//go:build integration

package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// restartDelay is the time before a container that has exited starts again.
const restartDelay = time.Second

// pod is a pod that the test's fake kubelet runs.
type pod struct {
	podObject
	site *site
	spec containerSpec
	ip   netip.Addr
	box  container

	// wanted ends when the deletion of the pod begins, and alive ends when the pod's processes must be killed.
	wanted, alive    context.Context
	terminate, abort context.CancelFunc

	process atomic.Pointer[os.Process] // nil while the container does not run
	starts  atomic.Int32
	isReady atomic.Bool
	isHung  atomic.Bool // the scenario has frozen the container's process, so the liveness probe may fail
}

// syncPods starts new pods, terminates deleted pods, and kills the pods whose objects are gone.
// REQUIRES: s.mu is held.
func (s *site) syncPods() {
	for _, p := range s.pods {
		i := slices.IndexFunc(s.podObjects, func(o podObject) bool { return o.Metadata.UID == p.Metadata.UID })
		if i < 0 {
			p.abort()
		} else if m := s.podObjects[i].Metadata; m.DeletionTimestamp != "" && p.wanted.Err() == nil {
			p.terminate()
			time.AfterFunc(seconds(m.DeletionGracePeriodSeconds), p.abort)
		}
	}
	for _, o := range s.podObjects {
		if s.pods[o.Metadata.Name] == nil && o.Metadata.DeletionTimestamp == "" && s.t.Context().Err() == nil {
			s.lastIP = s.lastIP.Next()
			p := &pod{podObject: o, site: s, spec: o.Spec.Containers[0], ip: s.lastIP}
			p.alive, p.abort = context.WithCancel(s.t.Context())
			p.wanted, p.terminate = context.WithCancel(p.alive)
			s.pods[o.Metadata.Name] = p
			s.tasks.Go(p.run)
		}
	}
}

// run manages the pod's whole life cycle, from binding it to the Node until deleting its API object.
func (p *pod) run() {
	s, name := p.site, p.Metadata.Name
	p.send("POST", "/binding", object{"metadata": object{"name": name}, "target": object{"name": machineName}})
	if s.check(p.createSandbox()) {
		s.tasks.Go(p.refreshConfigMaps)
		p.report(p.keepRunning(), false)
		<-p.wanted.Done()
		s.check(p.removeSandbox())
	}
	<-p.wanted.Done()
	p.send("DELETE", "", object{"gracePeriodSeconds": 0, "preconditions": object{"uid": p.Metadata.UID}})
	p.abort()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.pods, name)
	s.syncPods() // A replacement pod with the same name may be waiting to start.
}

// keepRunning runs the container as the restart policy says, and returns the final phase of the pod.
func (p *pod) keepRunning() (phase string) {
	phase = "Failed"
	for delay := time.Duration(0); pause(p.wanted, delay); delay = restartDelay {
		p.site.mu.Lock()
		isHeld := p.site.held[p.Metadata.Name]
		p.site.mu.Unlock()
		if isHeld {
			continue
		}
		err := p.runContainer()
		p.note(fmt.Sprint("the container has exited: ", err))
		phase = "Failed"
		if err == nil {
			phase = "Succeeded"
		}
		if p.Spec.RestartPolicy == "Never" || p.wanted.Err() != nil {
			break
		}
		p.report("Running", false)
	}
	return phase
}

// runContainer runs the container once, with its probes and its preStop hook.
func (p *pod) runContainer() error {
	cmd := p.box.command(slices.Concat(p.box.entrypoint, p.spec.Args)...)
	cmd.Stdout, cmd.Stderr = p, p
	if err := p.inside(cmd.Start); !p.site.check(err) {
		return err
	}
	p.isHung.Store(false)
	p.starts.Add(1)
	p.process.Store(cmd.Process)
	defer p.process.Store(nil)
	p.report("Running", false)

	var helpers sync.WaitGroup
	defer helpers.Wait()
	running, exited := context.WithCancel(p.alive)
	defer exited()
	helpers.Go(func() { p.probe(running, p.spec.ReadinessProbe, false, func(ok bool) { p.report("Running", ok) }) })

	probed, failed := context.WithCancel(running) // Only the probe may call failed. An exit cancels running first.
	helpers.Go(func() { p.probe(probed, p.spec.LivenessProbe, true, func(bool) { failed() }) })
	helpers.Go(func() {
		select {
		case <-probed.Done():
		case <-p.wanted.Done():
		}

		// Cancelling running also cancels probed. Read probed first, so that an exit of the container is not mistaken
		// for a failed probe.
		hasProbeEnded := probed.Err() != nil
		switch {
		case running.Err() != nil:
			p.signal(syscall.SIGKILL)
		case hasProbeEnded:
			p.stopUnhealthy(running)
		default:
			p.stop(running)
		}
	})
	return cmd.Wait()
}

// stopUnhealthy stops a container whose liveness probe has failed. The pod stays, so the container starts again.
func (p *pod) stopUnhealthy(running context.Context) {
	if !p.isHung.Load() {
		p.site.t.Errorf("the liveness probe of %s has failed, although the node does not hang", p.Metadata.Name)
	}

	period := cmp.Or(p.spec.LivenessProbe.TerminationGracePeriodSeconds, p.Spec.TerminationGracePeriodSeconds)
	grace, cancel := context.WithTimeout(running, seconds(period))
	defer cancel()
	p.stop(grace)
}

// stop runs the preStop hook and sends SIGTERM, and sends SIGKILL when the context grace ends. That context also ends
// when the container exits.
func (p *pod) stop(grace context.Context) {
	if p.preStop(grace) {
		p.signal(syscall.SIGTERM)
	}
	<-grace.Done()
	p.signal(syscall.SIGKILL)
}

// preStop runs the hook, and reports whether the container still runs afterwards.
func (p *pod) preStop(running context.Context) bool {
	p.note("the preStop hook begins")
	hook := p.spec.Lifecycle.PreStop
	if len(hook.Exec.Command) > 0 {
		if out, err := p.exec(running, hook.Exec.Command...); err != nil && running.Err() == nil {
			p.site.t.Errorf("the preStop hook of %s has failed: %v: %s", p.Metadata.Name, err, out)
		}
	}
	return pause(running, seconds(hook.Sleep.Seconds))
}

func (p *pod) signal(signal syscall.Signal) {
	if running := p.process.Load(); running != nil {
		if err := running.Signal(signal); !errors.Is(err, os.ErrProcessDone) {
			p.site.check(err)
		}
	}
}

// exec runs a command in the pod, like kubectl exec. It fails if the container is not running.
func (p *pod) exec(ctx context.Context, args ...string) (string, error) {
	if p.process.Load() == nil {
		return "", fmt.Errorf("the container of %s does not run", p.Metadata.Name)
	}
	var out strings.Builder
	cmd := p.box.command(args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := p.inside(cmd.Start); err != nil {
		return "", err
	}
	defer context.AfterFunc(ctx, func() { p.note(cmd.Process.Kill()) })()
	err := cmd.Wait()
	return out.String(), err
}

// probe repeats a Kubernetes probe until ctx ends, and calls changed whenever the result changes. The parameter ok is
// the initial result.
func (p *pod) probe(ctx context.Context, spec *probeSpec, ok bool, changed func(ok bool)) {
	if spec == nil {
		return
	}
	var at string
	for _, port := range p.spec.Ports {
		if get := spec.HTTPGet; port.Name == get.Port {
			at = fmt.Sprintf("%s://%s:%d%s", get.Scheme, p.ip, port.ContainerPort, get.Path)
		}
	}
	ask := page(at, "ok", seconds(spec.TimeoutSeconds))
	for failures := 0; pause(ctx, seconds(spec.PeriodSeconds)); {
		err := ask()
		failures++
		if err == nil {
			failures = 0
		}
		if ok && failures == spec.FailureThreshold || !ok && err == nil {
			ok = !ok
			p.note(err)
			changed(ok)
		}
	}
}

// report sends the pod's phase and readiness to the API server.
func (p *pod) report(phase string, isReady bool) {
	p.isReady.Store(isReady)
	p.note(fmt.Sprintf("%s at %s, ready: %v", phase, p.ip, isReady))
	ready := object{"type": "Ready", "status": "False", "lastTransitionTime": time.Now().Format(time.RFC3339)}
	if isReady {
		ready["status"] = "True"
	}
	p.send("PATCH", "/status", object{"metadata": object{"uid": p.Metadata.UID},
		"status": object{"phase": phase, "podIP": p.ip, "conditions": []object{ready}}})
}

// send sends a request for the pod's API object. A failure is only logged, because the object may be deleted at any
// time.
func (p *pod) send(method, subresource string, body object) {
	if p.site.t.Context().Err() == nil {
		p.note(p.site.call(method, p.site.path("pods/"+p.Metadata.Name+subresource), body, nil))
	}
}

func (p *pod) note(event any) { p.site.note(p.Metadata.Name, event) }

// Write adds the container's output to the scenario's journal, which is printed on failure.
func (p *pod) Write(text []byte) (int, error) {
	p.note(strings.TrimSpace(string(text)))
	return len(text), nil
}
