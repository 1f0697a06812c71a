package sim

import (
	"cmp"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
)

var podRuns = flag.Int("pods", 0, "how many seeds the tests of pods run, from -seed on; 0: the tier decides")

// TestPods runs nodes as a Kubernetes StatefulSet does, and checks the invariants N1 to N5 in cluster/doc.go. A pod
// gets a new IP address at each start, possibly the former address of another pod. DNS changes and changes of the
// wanted cluster size reach each pod at a different time. Any four consecutive seeds cover all durability modes.
func TestPods(t *testing.T) { testPods(t, tier.Size(tier.Sample(1, 4), 24, 24), (*podRun).operate) }

func testPods(t *testing.T, runs int, scenario func(*podRun)) {
	for s := *seed; s < *seed+uint64(cmp.Or(*podRuns, runs)); s++ {
		if r := runPods(s, scenario); r.Err != nil {
			t.Fatalf("the end of the trace:\n%s\nseed %d: %v\nrepeat it with: go test ./cluster/verify/sim "+
				"-run %s$ -pods 1 -seed %[2]d -follow", strings.Join(r.Tail, "\n"), s, r.Err, t.Name())
		}
	}
}

const (
	podsMax  = 5
	podDelay = 3 * time.Second // the longest time until a pod sees a DNS change or a new cluster size
)

type pod struct {
	*proc
	name string
	size int               // the wanted cluster size as this pod last saw it
	dns  map[string]string // the pod's DNS cache: IP addresses by host name
}

func (p *pod) host() string { return p.name + ".nodes" }

// resolve looks up addr in the pod's DNS cache. If the cache lacks the host, the result is an unreachable address.
func (p *pod) resolve(addr string) string {
	host, port, _ := net.SplitHostPort(addr)
	return net.JoinHostPort(p.dns[host], port)
}

type podRun struct {
	w    *world
	r    *rand.Rand
	pods []*pod // by ordinal; the last one is not part of the StatefulSet
	size int

	clusterID string
	kept      map[string]string // the names of the members that must stay, by node ID
	writes    []*batch
	paused    bool // clients do not write

	isRecovered bool // a recovery has happened, so the members may report a data loss
}

func runPods(seed uint64, scenario func(*podRun)) (res Result) {
	opt := Options{Seed: seed, Nodes: podsMax, Mode: Always + Mode(seed%4), Disaster: true, Audit: true}
	if *follow {
		opt.Trace, opt.Debug = os.Stdout, true
	}
	w := newWorld(opt)
	w.sessions, w.audited, w.lists, w.mixed, w.disaster = false, false, true, false, true
	x := &podRun{w: w, r: w.rng("pods", 0), kept: map[string]string{}}
	for i, p := range w.procs {
		x.pods = append(x.pods, newPod(p, fmt.Sprint("fox-", i)))
	}
	defer func() {
		if p := recover(); p != nil {
			f, ok := p.(failure)
			if !ok {
				panic(p)
			}
			res = w.result(f.err)
		}
	}()
	x.watch()
	x.scale(3)
	scenario(x)
	return w.result(nil)
}

// operate runs the routine operations in a random order.
func (x *podRun) operate() {
	steps := []func(){
		func() { x.scale(1) }, func() { x.scale(3) }, func() { x.scale(5) }, func() { x.scale(5) },
		func() { x.replace(false) }, func() { x.replace(true) }, x.scaleToZero, x.startNamesake,
	}
	for _, i := range x.r.Perm(len(steps)) {
		steps[i]()
	}
	x.scale(3)
	x.checkWrites()
	x.w.until("the data of former memberships is deleted", settleLimit, func() bool {
		return !slices.ContainsFunc(x.pods[:x.size], func(p *pod) bool { return len(p.node.Aside) > 0 })
	})
	x.hideData(x.w.opt.Seed % 3)
}

func newPod(machine *proc, name string) *pod {
	p := &pod{proc: machine, name: name, dns: map[string]string{}}
	p.configure = func(cfg *cluster.Config) {
		cfg.Name, cfg.Seed, cfg.Size = p.name, "nodes:1", func() int { return p.size }
		ask, dial := cfg.Ask, cfg.Dial
		cfg.Ask = func(addr string, q cluster.Question, body []byte, done func([]byte, error)) {
			ask(p.resolve(addr), q, body, done)
		}
		cfg.Dial = func(addr string, done func(cluster.Socket, error) *cluster.Link) { dial(p.resolve(addr), done) }
	}
	return p
}

// create starts a pod with the current size, and with a free address from a small pool.
func (x *podRun) create(p *pod) {
	for _, i := range x.r.Perm(len(x.pods)) {
		ip := fmt.Sprint("10.0.0.", i)
		if !slices.ContainsFunc(x.pods, func(o *pod) bool { return o.addr.Host == ip }) {
			p.addr.Host = ip
		}
	}
	p.size = x.size
	p.start("")
}

// publish adds the pod's address to the DNS cache of every pod, each after a different random delay.
func (x *podRun) publish(p *pod) {
	for _, o := range x.pods {
		x.w.after(between(x.r, 0, podDelay), func() { o.dns[p.host()] = p.addr.Host })
	}
}

func (x *podRun) delete(p *pod, withVolume bool) {
	if withVolume || x.w.mode == Memory {
		delete(x.kept, p.stats.NodeID)
	}
	p.crash(false)
	p.used, p.addr.Host = false, "none"
	if withVolume {
		p.newDisk()
	}
}

// settle waits until the cluster's members are exactly the pods of the StatefulSet, and records in x.kept that these
// members must not be removed.
func (x *podRun) settle() {
	x.w.runFor(podDelay)
	x.paused = true
	x.w.until("the members are the pods", settleLimit, func() bool {
		return x.w.settled() && !slices.ContainsFunc(x.pods[:x.size], func(p *pod) bool {
			return len(p.stats.Members) != x.size || !p.node.MayServe()
		})
	})
	x.paused = false
	for _, p := range x.pods[:x.size] {
		x.kept[p.stats.NodeID] = p.name
		if len(p.stats.Losses) > 0 && !x.isRecovered {
			x.w.failf("%s reports the losses %v", p.name, p.stats.Losses)
		}
	}
}

// scale changes the size of the StatefulSet, and waits until the membership matches. Surplus pods never see the new
// size. They either stop at once, if the other pods are a quorum, or keep running for some time after their removal.
func (x *podRun) scale(size int) {
	x.w.trace.add(0, "scale", "from %d to %d", x.size, size)
	before := x.size
	x.size = size
	for i, p := range x.pods[:size] {
		if i < before {
			x.w.after(between(x.r, 0, podDelay), func() { p.size = x.size })
		} else {
			x.create(p)
			x.publish(p)
		}
	}
	if before == 3 && size == 5 && x.r.IntN(2) == 0 {
		x.restartStale(x.pods[x.r.IntN(before)], before)
	}
	surplus := x.pods[size:max(size, before)]
	for _, p := range surplus {
		delete(x.kept, p.stats.NodeID)
		p.used = false
		if size > before/2 && x.r.IntN(2) == 0 {
			x.delete(p, false)
		}
	}
	x.settle()
	for _, p := range surplus {
		if p.node != nil {
			x.checkStaysOut(p)
		}
	}
}

// restartStale replaces a pod by an empty one that still reports the former size, although the cluster has grown.
func (x *podRun) restartStale(p *pod, size int) {
	x.settle()
	x.delete(p, true)
	x.create(p)
	x.publish(p)
	p.size = size
	x.settle()
	p.size = x.size
}

// checkStaysOut checks that a removed pod does not join again, also after a restart with its stale size.
func (x *podRun) checkStaysOut(p *pod) {
	number := p.stats.Number
	x.w.runFor(podDelay)
	if p.node.Number != number {
		x.w.failf("the removed %s has given up its data", p.name)
	}
	p.crash(false)
	if x.r.IntN(4) == 0 {
		p.newDisk()
	}
	p.start("")
	x.w.runFor(time.Second)
	if p.node.Number > number {
		x.w.failf("the removed %s has joined again", p.name)
	}
	x.delete(p, false)
}

func (x *podRun) replace(withVolume bool) {
	if x.size == 1 {
		x.scale(3)
	}
	pods := x.r.Perm(x.size)[:x.size/2]
	x.w.trace.add(0, "replace", "%v, with volumes %v", pods, withVolume)
	for _, i := range pods {
		x.delete(x.pods[i], withVolume)
	}
	x.w.runFor(between(x.r, 0, time.Second))
	for _, i := range pods {
		x.create(x.pods[i])
		x.publish(x.pods[i])
	}
	x.settle()
}

func (x *podRun) scaleToZero() {
	if x.w.mode == Memory {
		return
	}
	size := x.size
	for _, p := range x.pods[:size] {
		p.size = 0
	}
	x.w.runFor(time.Second)
	for _, p := range x.pods[:size] {
		x.delete(p, false)
	}
	x.size = 0
	x.scale(size)
}

// startNamesake starts an empty node with the name of a running member.
func (x *podRun) startNamesake() {
	p := x.pods[podsMax]
	p.name = x.pods[x.r.IntN(x.size)].name
	x.create(p)
	x.w.runFor(podDelay)
	x.delete(p, true)
}

// hideData leaves the data on only one pod, and starts empty pods that may overlook that pod. The first pod must not
// bootstrap a second cluster.
func (x *podRun) hideData(variant uint64) {
	for _, b := range x.w.checkers {
		b.isOff = true // watch must report a second cluster before a log checker reports its entries
	}
	survivor := x.pods[2]
	x.size = [...]int{5, 5, 1}[variant]
	for _, p := range x.pods[:podsMax] {
		if p != survivor {
			x.delete(p, true)
		}
	}
	for _, p := range x.pods[:x.size] {
		if p != survivor {
			x.create(p)
			x.publish(p)
		}
	}
	for _, p := range x.pods {
		switch variant {
		case 0: // Four of five pods are empty, and DNS has no record of the fifth pod.
			delete(p.dns, survivor.host())
		case 1: // The survivor's host name resolves to an empty pod.
			p.dns[survivor.host()] = x.pods[1].addr.Host
		case 2: // The survivor is reachable, but its ordinal is beyond the new size.
		}
	}
	x.w.runFor(3 * podDelay)
}

// watch periodically checks that there is only one cluster with the right members, and proposes a write.
func (x *podRun) watch() {
	for _, p := range x.pods {
		if p.node == nil || p.node.Joining() {
			continue
		}
		if x.clusterID == "" {
			x.clusterID = p.node.ClusterID
		}
		if p.node.ClusterID != x.clusterID {
			x.w.failf("%s has bootstrapped a second cluster", p.name)
		}
		x.checkMembers(p)
	}
	if p := pick(x.r, x.pods...); p.member() && !x.paused {
		t := newBatch(p.proc, x.w.checkers[0], nil)
		var enc engine.BatchWriter
		enc.Command(0, bytesOf("SET", strconv.FormatUint(t.id, 10), "1"))
		enc.SetLevel(p.node.Level())
		t.Data = append(binary.LittleEndian.AppendUint64(nil, t.id), enc.Bytes()...)
		x.writes = append(x.writes, t)
		p.post(func() { p.node.Propose(1, &t.Proposal) })
	}
	x.w.after(lookEvery, x.watch)
}

func (x *podRun) checkMembers(p *pod) {
	ids := map[string]string{}
	for _, m := range p.stats.Members {
		if m.Name != "" && ids[m.Name] != "" {
			x.w.failf("two members have the name %s", m.Name)
		}
		ids[m.Name] = m.ID
	}
	if p.proc != x.w.leader(0) || !p.ready() {
		return
	}
	for _, o := range x.pods[:x.size] {
		if id := o.stats.NodeID; ids[o.name] == id && o.node != nil {
			x.kept[id] = o.name
		} else if x.kept[id] != "" && ids[o.name] != id && ids[""] == "" {
			x.w.failf("the wanted member %s was removed", o.name)
		}
	}
}

func (x *podRun) checkWrites() {
	x.paused = true // Stop writing, so that the followers can apply the last acknowledged writes.
	x.settle()
	checked := 0
	for _, t := range x.writes {
		if t.checker.proposals[t.id-1].outcome != acknowledged {
			continue
		}
		checked++
		for _, p := range x.pods[:x.size] {
			if view(p.machines[1].state(), "EXISTS", strconv.FormatUint(t.id, 10)) != "1" {
				x.w.failf("%s lacks the acknowledged write %d", p.name, t.id)
			}
		}
	}
	if checked == 0 {
		x.w.failf("no write was acknowledged")
	}
}
