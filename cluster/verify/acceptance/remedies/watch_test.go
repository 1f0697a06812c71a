package remedies

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

// watchedCluster is a cluster whose status a test reads continuously at every node.
type watchedCluster struct {
	*harness.Cluster
	t    *testing.T
	args []string // the arguments of every node
}

// operation says what the status may show, besides notices, while an operator works on a healthy cluster.
type operation struct {
	name       string          // empty between operations
	starting   []*harness.Node // the nodes that the operation starts or stops, and that may therefore refuse clients
	isTrue     []health.Kind   // further true findings, which may concern only the starting nodes if there are any
	movesVotes bool            // learners wait for their promotion
	newShard   string          // the number of a shard that the operation creates, and that serves only after its start
	isReplica  bool            // REPLICAOF refuses requests on purpose
}

// lagKinds are the findings that a slow disk or a busy machine makes true during an operation. They must end after it.
var lagKinds = []health.Kind{"behind", "standby-behind"}

// slowdown stretches the time for which a Watcher doubts a finding, as the nodes' timeouts are stretched.
const slowdown = 4

// watchInterval is the pause between two requests for the status at one node.
const watchInterval = 100 * time.Millisecond

// watch runs work, and waits until the status shows only notices. Meanwhile, watch fails the test for each finding or
// outage that the operation does not make true.
func (c *watchedCluster) watch(op operation, work func()) {
	ctx, stop := context.WithCancel(c.t.Context())
	var watchers sync.WaitGroup
	defer watchers.Wait()
	defer stop()

	var reported sync.Map
	for _, asked := range c.Nodes {
		watchers.Go(func() {
			var watcher health.Watcher
			began := time.Now()
			judge := func(nodes []health.Node) health.Report {
				return watcher.Judge(nodes, began.Add(time.Since(began)/slowdown))
			}
			for round := 0; ctx.Err() == nil; round++ {
				for fault, evidence := range op.falseStatements(asked, judge, round%4 == 3) {
					if _, isKnown := reported.LoadOrStore(fault, true); !isKnown {
						c.t.Errorf("during %s, the status at %s shows %s: %s", op.name, asked.Name, fault, evidence)
					}
				}
				time.Sleep(watchInterval)
			}
		})
	}
	work()
	c.awaitCalm(op.name)
}

// awaitCalm waits until the status at every node shows only notices and slow disks.
func (c *watchedCluster) awaitCalm(after string) {
	for _, n := range c.Nodes {
		within(c.t, harness.ManyCommitsMax, "the end of "+after, func() error {
			for fault, evidence := range (operation{}).falseStatements(n, health.Judge, true) {
				return fmt.Errorf("the status at %s shows %s: %s", n.Name, fault, evidence)
			}
			return nil
		})
	}
}

// falseStatements asks a node for the status once, and returns the evidence for each statement that is not true. A
// probe also tries a read and a write.
func (op operation) falseStatements(asked *harness.Node, judge func([]health.Node) health.Report,
	probes bool) map[string]string {
	command := []string{"RAFT", "STATUS"}
	if probes {
		command = append(command, "PROBE")
	}
	var nodes []health.Node
	reply, err := harness.Ask(asked.Addr(), command...)
	if err == nil {
		nodes, err = health.Read(reply)
	}
	if err != nil && slices.Contains(op.starting, asked) {
		return nil
	} else if err != nil {
		return map[string]string{"an error": err.Error()}
	}

	// Only the asked node lacks an address, as long as that node does not know itself as a member.
	areStarting := func(ids []string) bool {
		return !slices.ContainsFunc(nodes, func(n health.Node) bool {
			return slices.Contains(ids, n.ID) && !slices.ContainsFunc(op.starting, func(started *harness.Node) bool {
				return n.Address == started.Addr() || n.Address == "" && started == asked
			})
		})
	}
	report := judge(nodes)
	found := map[string]string{}
	for _, f := range report.Troubles {
		isListed := slices.Contains(op.isTrue, f.Kind) && (op.starting == nil || areStarting(f.Nodes))
		isOfStart := f.Kind == "loading" && areStarting(f.Nodes)
		awaitsVote := f.Kind == "joining" && op.movesVotes
		isMeasured := f.Kind == "disk-slow" || op.name != "" && slices.Contains(lagKinds, f.Kind)
		if !isListed && !isOfStart && !awaitsVote && !isMeasured && !f.Kind.IsNotice() {
			found["the finding "+string(f.Kind)] = fmt.Sprintf("%s. %+v", report.Headline, f)
		}
	}
	for _, o := range report.Outages {
		isRefusal := o.Writes == health.ReadOnly && o.Reads == "" || o.Writes == health.Copying
		isIntended := op.isReplica && isRefusal && report.Level != health.Failure
		isOfNewShard := op.newShard != "" && o.Shard == op.newShard
		if !isIntended && !isOfNewShard && !areStarting(o.Nodes) {
			found["an outage for the cause "+string(o.Writes)] = report.Headline + ". " + report.Detail
		}
	}
	return found
}
