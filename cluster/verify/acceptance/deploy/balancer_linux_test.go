//go:build integration

package deploy

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/network"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

const (
	// outageMax is the longest interruption of a client's service that the manual allows.
	outageMax = 5 * time.Second
	// faultTime is the minimum duration of a fault. It exceeds outageMax, so a client that recovers only when the fault
	// is repaired fails the test.
	faultTime = outageMax + 2*time.Second
)

// recipe selects the optional parts of the HAProxy configuration in docs/operate/load-balancer.md.
type recipe struct {
	isZonal  bool // HAProxy prefers the first node, which is in HAProxy's own zone
	isSticky bool // HAProxy keeps all connections on one node
}

// balanced is a cluster of three nodes behind HAProxy.
type balanced struct {
	nodes     []*process.Node
	httpPorts []int
	addr      string // the address of HAProxy
	recipe

	statsSocket string // the path of the socket at which HAProxy reports the health of the nodes

	links interface {
		Set(from, to int, c network.Condition)
		Heal()
		Close() error
	}
}

// nodeFault injects a fault into node i, and returns a function that repairs the fault.
type nodeFault func(b *balanced, i int) (repair func() error, err error)

func killNode(b *balanced, i int) (func() error, error) { return b.nodes[i].Launch, b.nodes[i].Kill() }
func pauseNode(b *balanced, i int) (func() error, error) {
	return b.nodes[i].Resume, b.nodes[i].Pause()
}

func stallNode(b *balanced, i int) (func() error, error) {
	return b.nodes[i].EndStall, b.nodes[i].Stall()
}

// partitionNode cuts the node off from its peers. HAProxy still reaches the node.
func partitionNode(b *balanced, i int) (func() error, error) {
	for other := range b.nodes {
		b.links.Set(i, other, network.Condition{Cut: true})
		b.links.Set(other, i, network.Condition{Cut: true})
	}
	return b.heal, nil
}

// unplugNode drops all packets of the node, including those of HAProxy.
func unplugNode(b *balanced, i int) (func() error, error) {
	b.links.(*network.Switch).SetAll(i, network.Condition{Cut: true})
	return b.heal, nil
}

func (b *balanced) heal() error { b.links.Heal(); return nil }

// TestLoadBalancer checks that clients behind the HAProxy configuration of docs/operate/load-balancer.md are served
// again within outageMax after a node fails. The test measures time, so it does not run in parallel with others.
func TestLoadBalancer(t *testing.T) {
	tier.Slow(t)
	t.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin")
	need(t, "haproxy")
	t.Run("any-zone", func(t *testing.T) { tryAllFaults(t, recipe{}) })
	t.Run("own-zone", func(t *testing.T) { tryAllFaults(t, recipe{isZonal: true}) })
	t.Run("one-node", func(t *testing.T) { tryAllFaults(t, recipe{isSticky: true}) })
	t.Run("one-node-after-a-restart", func(t *testing.T) {
		t.Run("any-zone", startBalanced(t, false, recipe{isSticky: true}).staysAfterRestart)
		t.Run("own-zone", startBalanced(t, false, recipe{isSticky: true, isZonal: true}).staysAfterRestart)
	})
}

func tryAllFaults(t *testing.T, r recipe) {
	t.Run("loopback", func(t *testing.T) {
		b := startBalanced(t, false, r)
		t.Run("rolling-restart", b.restartDuringTransactions)
		b.try(t, "killed", killNode)
		b.try(t, "paused", pauseNode)
		b.try(t, "partitioned", partitionNode)
		b.try(t, "stalled", stallNode)
	})
	t.Run("namespaces", func(t *testing.T) {
		if err := network.Supported(); err != nil {
			t.Skip(err)
		}
		startBalanced(t, true, r).try(t, "unplugged", unplugNode)
	})
}

// try injects the fault at the leader, and then at a follower.
func (b *balanced) try(t *testing.T, name string, fault nodeFault) {
	for offset, role := range []string{"leader", "follower"} {
		t.Run(name+"-"+role, func(t *testing.T) {
			b.waitHealthy(t)
			if b.nodesInUse() == 1 { // The fault must hit the node that has the clients.
				b.moveLeadership(t, (b.nextNode(t)+len(b.nodes)-offset)%len(b.nodes))
			}
			clients := startClients(t, b)
			leader, err := process.Leader(b.nodes)
			must(t, err)
			repair, err := fault(b, (leader+offset)%len(b.nodes))
			must(t, err)
			time.Sleep(faultTime) // Keep the fault active for its full duration.
			outages := clients.stop(t)
			must(t, repair())
			for _, kind := range clientKinds {
				t.Logf("%s: longest outage %v", kind.name, outages[kind.name].Round(10*time.Millisecond))
				if outages[kind.name] > outageMax {
					t.Errorf("%s was not served for more than %v", kind.name, outageMax)
				}
			}
			b.waitHealthy(t)
			clients.verify(t, b.nodes)
		})
	}
}

func (b *balanced) moveLeadership(t *testing.T, to int) {
	info, err := process.Ask(b.nodes[to].Addr(), "INFO", "raft")
	must(t, err)
	id := regexp.MustCompile(`raft_node_id:(\w+)`).FindStringSubmatch(info.Str)[1]

	must(t, process.Until("the transfer of leadership", func() error {
		leader, err := process.Leader(b.nodes)
		if err != nil || leader == to {
			return err
		}
		v, err := process.Ask(b.nodes[leader].Addr(), "RAFT", "TRANSFER", id)
		return fmt.Errorf("node %d has led, and replied %v, %v", leader, v, err)
	}))
}

// nodesInUse returns the number of nodes that get connections while all nodes are healthy.
func (b *balanced) nodesInUse() int {
	if b.isZonal || b.isSticky {
		return 1
	}
	return len(b.nodes)
}

// waitVoting waits until all nodes are ready and are voters.
func (b *balanced) waitVoting(t *testing.T) {
	for _, n := range b.nodes {
		must(t, n.WaitReady())
	}
	must(t, process.WaitVoters(b.nodes, len(b.nodes)))
}

// waitHealthy waits until all nodes are ready voters, and HAProxy sends connections to all nodes that the recipe uses.
func (b *balanced) waitHealthy(t *testing.T) {
	b.waitVoting(t)
	if b.isSticky { // All connections go to one node, so only HAProxy's statistics show the health of the others.
		must(t, process.Until("HAProxy to find every node healthy", b.checkAllUp))
		return
	}
	if b.isZonal {
		must(t, process.Until("HAProxy to prefer its zone", b.checkOwnZone))
		return
	}

	reached := map[string]bool{}
	must(t, process.Until("HAProxy to use every node", func() error {
		v, err := process.Ask(b.addr, "CLIENT", "INFO")
		if err != nil {
			return err
		}
		reached[nodeOf(v.Str)] = true
		if len(reached) < len(b.nodes) {
			return fmt.Errorf("only %v were reached", reached)
		}
		return nil
	}))
}

// checkOwnZone returns an error unless several connections in a row reach the first node.
func (b *balanced) checkOwnZone() error {
	for range b.nodes {
		v, err := process.Ask(b.addr, "CLIENT", "INFO")
		if err != nil {
			return err
		}
		if node := nodeOf(v.Str); node != "laddr="+b.nodes[0].Addr() {
			return fmt.Errorf("a connection has reached %s", node)
		}
	}
	return nil
}

// checkAllUp returns an error unless HAProxy's latest health check of every node has passed.
func (b *balanced) checkAllUp() error {
	conn, err := net.Dial("unix", b.statsSocket)
	if err != nil {
		return err
	}
	defer conn.Close()

	if _, err := io.WriteString(conn, "show stat\n"); err != nil {
		return err
	}
	stats, err := io.ReadAll(conn)
	if up := regexp.MustCompile(`,UP,.*,L7OK,`).FindAll(stats, -1); len(up) != len(b.nodes) {
		return errors.Join(fmt.Errorf("%d nodes are up", len(up)), err)
	}
	return nil
}

// nextNode opens a connection through HAProxy, and returns the index of the node that it reaches.
func (b *balanced) nextNode(t *testing.T) int {
	v, err := process.Ask(b.addr, "CLIENT", "INFO")
	must(t, err)
	return slices.IndexFunc(b.nodes, func(n *process.Node) bool { return nodeOf(v.Str) == "laddr="+n.Addr() })
}

// nodeOf returns the node's address from a reply to CLIENT INFO.
func nodeOf(info string) string { return regexp.MustCompile(`laddr=\S+`).FindString(info) }

func startBalanced(t *testing.T, namespaces bool, r recipe) *balanced {
	b := startNodes(t, namespaces)
	b.recipe = r
	b.addr = net.JoinHostPort("127.0.0.1", strconv.Itoa(harness.FreePort(t)))
	b.startHAProxy(t)
	return b
}

// startNodes starts the cluster without HAProxy. If namespaces is set, each node has its own network namespace and IP
// address, and all use the same client port.
func startNodes(t *testing.T, namespaces bool) *balanced {
	b := &balanced{}
	var busPorts []int
	for i := range 3 {
		n := harness.NewNode(t, fmt.Sprint("fox", i+1)).Node
		n.AllowStall()
		b.nodes, busPorts = append(b.nodes, n), append(busPorts, n.Bus)
		b.httpPorts = append(b.httpPorts, harness.FreePort(t))
		n.Args = append(n.Args, "--http-port", strconv.Itoa(b.httpPorts[i]))
	}
	if namespaces {
		packets, err := network.NewSwitch(len(b.nodes), 1)
		must(t, err)
		b.links = packets
		for i, n := range b.nodes {
			n.Host, n.Starter = packets.Addr(i), func(cmd *exec.Cmd) error { return packets.Start(i, cmd) }
			n.Port = b.nodes[0].Port
			n.Args = append(n.Args, "--http-bind", n.Host, "--protected-mode", "no")
		}
	} else {
		proxies, err := network.NewProxies(busPorts)
		must(t, err)
		b.links = proxies
		for i, n := range b.nodes {
			n.Announced = proxies.Port(i)
		}
	}
	t.Cleanup(func() { must(t, b.links.Close()) })
	for _, n := range b.nodes {
		n.Join = strings.Join([]string{b.nodes[0].Addr(), b.nodes[1].Addr(), b.nodes[2].Addr()}, ",")
		must(t, n.Launch())
	}
	return b
}

func (b *balanced) startHAProxy(t *testing.T) {
	dir, err := os.MkdirTemp("", "haproxy") // The path of t.TempDir can be too long for a socket.
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	b.statsSocket = filepath.Join(dir, "stats")

	path := filepath.Join(dir, "haproxy.cfg")
	write(t, path, "global\nstats socket "+b.statsSocket+"\n"+b.configuration(t))
	var log strings.Builder
	cmd := child.Command("haproxy", "-db", "-f", path)
	cmd.Stdout, cmd.Stderr = &log, &log
	must(t, cmd.Start())
	t.Cleanup(func() {
		killErr := cmd.Process.Kill()
		waitErr := cmd.Wait()
		if t.Failed() {
			t.Logf("HAProxy (%v, %v):\n%s", killErr, waitErr, &log)
		}
	})
}

// configuration returns cluster/deploy/haproxy.cfg with the variants of docs/operate/load-balancer.md, and with the
// addresses of this cluster. It fails the test if any other address remains, because HAProxy would listen on that
// address or connect to it.
func (b *balanced) configuration(t *testing.T) string {
	page := read(t, module+"/docs/operate/load-balancer.md")
	blocks := regexp.MustCompile("(?s)```haproxy\n(.*?)```").FindAllStringSubmatch(page, -1)
	text := read(t, module+"/cluster/deploy/haproxy.cfg")
	if b.isZonal {
		text = regexp.MustCompile(`(?m)^ *server .*\n`).ReplaceAllString(text, "") + blocks[0][1]
	}
	if b.isSticky {
		text = regexp.MustCompile(`(?m)^ *balance .*\n`).ReplaceAllString(text, blocks[1][1])
	}

	lines := map[string]string{"bind 127.0.0.1:6379": "bind " + b.addr}
	for i, n := range b.nodes {
		options := ""
		if b.isZonal && i > 0 {
			options = " backup"
		}
		lines[fmt.Sprintf("server %s 10.0.0.%d:6379 port 9121%s", n.Name, i+1, options)] =
			fmt.Sprintf("server %s %s port %d%s", n.Name, n.Addr(), b.httpPorts[i], options)
	}

	var out strings.Builder
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		word, _, _ := strings.Cut(line, " ")
		switch replacement, ok := lines[line]; {
		case ok:
			delete(lines, line)
			line = replacement
		case word == "#": // Keep comment lines unchanged, so that the test shows that HAProxy accepts them.
		case strings.Contains(line, "check-ssl"):
			continue // The nodes of this test do not use TLS.
		case word == "bind" || word == "server" || strings.ContainsAny(line, ":."):
			t.Fatalf("the page has an address that the test does not replace: %s", line)
		case (word == "user" || word == "group") && os.Getuid() != 0:
			continue // HAProxy can switch to another user only if it starts as root.
		}
		out.WriteString(line + "\n")
	}
	if len(lines) > 0 {
		t.Fatalf("the page lacks the lines %q", lines)
	}
	return out.String()
}
