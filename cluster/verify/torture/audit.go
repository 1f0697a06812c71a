package torture

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/internal/audit"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/resp/client"
)

// auditPatience is how long the status may disagree with the results of real requests. It is generous, because only a
// run that is going to fail waits for so long.
const auditPatience = 10 * time.Second

// audits counts what the audits of a run have tested.
type audits struct{ all, compared, failing, steps int }

// prepareAudits gives every node an HTTP port for /readyz, and a disk that can stall.
func (r *run) prepareAudits() error {
	for _, n := range r.allNodes() {
		port, err := process.FreePort()
		if err != nil {
			return err
		}
		n.AllowStall()
		host, _, _ := net.SplitHostPort(n.Addr())
		n.Args = append(n.Args, "--http-bind", host, "--http-port", strconv.Itoa(port))
		r.readyURLs = append(r.readyURLs, "http://"+net.JoinHostPort(host, strconv.Itoa(port))+"/readyz")
	}
	return nil
}

func (r *run) allNodes() []*process.Node { return slices.Concat(r.nodes, r.others) }

// audit checks the status, PING and /readyz while the step's faults hold, and follows the advice of the status (T6).
func (s *step) audit(operator int) (err error) {
	// The proxy of a stopped node must refuse connections, so that peers see the node as they would without a proxy.
	for i, n := range s.allNodes() {
		if !n.Running() {
			s.links.Refuse(i)
			defer func() { err = errors.Join(err, s.links.Accept(i)) }()
		}
	}

	result, err := audit.Run(auditedCluster{s},
		audit.Options{Operator: operator, Patience: auditPatience, ServiceLimit: process.WaitMax})
	if len(result.Steps) > 0 {
		s.note("advice: %s", strings.Join(result.Steps, ", then "))
	}

	s.audits.all++
	s.audits.steps += len(result.Steps)
	if result.Compared {
		s.audits.compared++
	}
	if result.Failing {
		s.audits.failing++
	}
	return err
}

// auditedCluster implements audit.Cluster.
type auditedCluster struct{ *step }

func (c auditedCluster) Now() time.Duration    { return time.Since(c.begin) }
func (c auditedCluster) Sleep(d time.Duration) { time.Sleep(d) }

func (c auditedCluster) Nodes() (nodes []audit.Node) {
	for i, n := range c.allNodes() {
		nodes = append(nodes, audit.Node{
			Name: n.Name, Address: n.Addr(), FormerAddress: c.formerAddrs[i], Shard: 1 + i/len(c.nodes),
			Runs: n.Running(), Lossy: c.degradesClients,
		})
	}
	return nodes
}

func (c auditedCluster) Ask(timeout time.Duration, requests []*audit.Request) {
	var all sync.WaitGroup
	for _, q := range requests {
		all.Go(func() {
			if q.Commands == nil {
				q.Reply, q.Err = askReady(timeout, c.readyURLs[q.Node])
			} else {
				q.Reply, q.Err = askLast(timeout, c.allNodes()[q.Node].Addr(), q.Commands)
			}
		})
	}
	all.Wait()
}

// askLast sends commands on a new connection, and returns the last reply.
func askLast(timeout time.Duration, addr string, commands [][]string) (v client.Value, err error) {
	conn, err := process.Dial(addr)
	if err != nil {
		return v, err
	}
	defer conn.Close()
	conn.Timeout = timeout
	for i := 0; i < len(commands) && err == nil; i++ {
		v, err = conn.Do(commands[i]...)
	}
	return v, err
}

// readyTransport ignores proxy variables, and uses a new connection for each request.
var readyTransport = &http.Transport{DisableKeepAlives: true}

func askReady(timeout time.Duration, url string) (v client.Value, err error) {
	response, err := (&http.Client{Transport: readyTransport, Timeout: timeout}).Get(url)
	if err != nil {
		return v, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		v = audit.NotReady(fmt.Sprint(response.StatusCode, " ", strings.TrimSpace(string(body))))
	}
	return v, err
}

func (c auditedCluster) Repair(i int, remedy audit.Remedy) (changed bool, err error) {
	n := c.allNodes()[i]
	switch remedy {
	case audit.FixNetwork:
		return c.links.HealNode(i), nil
	case audit.FixDisk:
		return n.IsStalled(), n.EndStall()
	case audit.Start:
		return !n.Running(), errors.Join(c.links.Accept(i), launchIfStopped(n))
	case audit.Rejoin:
		n.Cleanup()
		return true, errors.Join(c.links.Accept(i), os.RemoveAll(n.Dir), n.Launch())
	case audit.Recover:
		return true, c.recover(n)
	}
	undo := c.remedies[remedyAt{remedy, i}]
	if undo == nil {
		return false, nil
	}
	delete(c.remedies, remedyAt{remedy, i})
	return true, undo()
}

// remedyAt identifies one kind of repair at one node.
type remedyAt struct {
	remedy audit.Remedy
	node   int
}

func launchIfStopped(n *process.Node) error {
	if n.Running() {
		return nil
	}
	return n.Launch()
}

// restartLater starts a node when the fault ends, unless the audit has started it.
func (s *step) restartLater(n *process.Node) { s.repair(func() error { return launchIfStopped(n) }) }
