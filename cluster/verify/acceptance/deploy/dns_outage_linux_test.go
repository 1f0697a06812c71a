//go:build integration

package deploy

import (
	"errors"
	"net"
	"net/netip"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// mutedSocket is the socket of a DNS server. A test can make it drop all queries, or fail the queries for one domain.
type mutedSocket struct {
	net.PacketConn
	isSilent      atomic.Bool
	failingDomain atomic.Pointer[string] // names in this domain get SERVFAIL, unless the pointer is nil
}

func (s *mutedSocket) WriteTo(answer []byte, to net.Addr) (int, error) {
	if s.isSilent.Load() {
		return len(answer), nil
	}

	var m dnsmessage.Message
	if err := m.Unpack(answer); err != nil {
		return 0, err
	}
	if domain := s.failingDomain.Load(); domain != nil && strings.HasSuffix(m.Questions[0].Name.String(), *domain+".") {
		m.RCode = dnsmessage.RCodeServerFailure
		m.Answers = nil
	}

	answer, err := m.Pack()
	if err != nil {
		return 0, err
	}
	return s.PacketConn.WriteTo(answer, to)
}

// serveZone starts a name server for a zone, which maps names to values of netip.Addr.
func serveZone(t *testing.T, ip string, zone *sync.Map) *mutedSocket {
	conn, err := net.ListenPacket("udp", ip+":53")
	must(t, err)
	socket := &mutedSocket{PacketConn: conn}
	resolve := func(_ net.Addr, q dnsmessage.Question) ([]netip.Addr, bool) {
		addr, exists := zone.Load(strings.TrimSuffix(q.Name.String(), "."))
		if !exists {
			return nil, false
		}
		return []netip.Addr{addr.(netip.Addr)}, true
	}

	ended := make(chan error)
	go func() { ended <- serveDNS(socket, resolve) }()
	t.Cleanup(func() {
		must(t, socket.Close())
		if err := <-ended; !errors.Is(err, net.ErrClosed) {
			t.Errorf("the name server %s: %v", ip, err)
		}
	})
	return socket
}

// namedHost is a container that can resolve the names of other containers only through two DNS servers.
type namedHost struct {
	*container
	name string // the host's DNS name
	zone *sync.Map
	addr string
	kill func()
	log  *strings.Builder // the node's output, which is complete only after kill
}

func newNamedHost(t *testing.T, name string, zone *sync.Map) *namedHost {
	h := &namedHost{container: newContainer(t), name: name, zone: zone}
	h.useTmpfs()
	write(t, h.root+"/etc/resolv.conf", "search .\nnameserver 127.0.0.53\nnameserver 127.0.0.54\n")
	return h
}

// startAt points the host's DNS record to ip, and starts its node at that address.
func (h *namedHost) startAt(ip string, args ...string) {
	h.zone.Store(h.name, netip.MustParseAddr(ip))
	h.addr = ip + ":6379"

	log := new(strings.Builder)
	h.log = log
	cmd := h.command(slices.Concat(h.entrypoint, []string{"--bind", ip, "--http-port", "0"}, args)...)
	cmd.Stdout, cmd.Stderr = log, log
	must(h.t, cmd.Start())
	h.kill = sync.OnceFunc(func() {
		must(h.t, cmd.Process.Kill())
		err := cmd.Wait()
		if h.t.Failed() {
			h.t.Logf("%s: %v\n%s", h.name, err, log)
		}
	})
	h.t.Cleanup(h.kill)
}

// await repeats a command until its reply contains mention.
func (h *namedHost) await(mention string, command ...string) {
	h.t.Helper()
	harness.Within(h.t, 3*harness.WaitMax, h.name+": "+strings.Join(command, " "), func() error {
		reply, err := process.Ask(h.addr, command...)
		if err == nil && !strings.Contains(reply.Str, mention) {
			return errors.New("the reply is " + reply.Str)
		}
		return err
	})
}

// The first of two DNS servers never answers, so each lookup takes the resolver's timeout of 5 s. Bootstrap,
// replication and the tools must work nevertheless.
func TestSilentNameServers(t *testing.T) {
	if !isIsolated(t) {
		return
	}
	zone := new(sync.Map)
	serveZone(t, "127.0.0.53", zone).isSilent.Store(true)
	second := serveZone(t, "127.0.0.54", zone)
	host := func(name string) *namedHost { return newNamedHost(t, name, zone) }
	fox1, fox2, fox3, replica := host("fox1"), host("fox2"), host("fox3"), host("replica")
	const join = "--join=fox1:6379,fox2:6379,fox3:6379"

	t.Log("a cluster forms")
	fox1.startAt("127.0.0.1", join)
	fox2.startAt("127.0.0.2", join)
	fox3.startAt("127.0.0.3", join)
	replica.startAt("127.0.0.4")
	fox3.await("raft_voters:3", "INFO", "raft")
	fox3.await("OK", "SET", "k", "copied")

	t.Log("replication and the tools connect")
	replica.await("OK", "REPLICAOF", "fox1", "6379")
	succeeds(t, "3 of 3 up", func() *exec.Cmd { return fox1.command("foxtail", "status", "fox2") })
	output(t, fox1.command("foxtail", "backup", "/data/backup"))
	replica.await("copied", "GET", "k")

	t.Log("a recovery notices the running members")
	fox3.kill()
	out, err := fox3.command("foxtail", "recover", "--yes", "/data").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "quorum") {
		t.Fatalf("foxtail recover beside a quorum: %v\n%s", err, out)
	}

	t.Log("the members find a new address")
	fox3.startAt("127.0.0.13", join)
	fox3.await("OK", "SET", "k", "moved")

	t.Log("the members reconnect, and a cutover completes, while all name servers are silent")
	second.isSilent.Store(true)
	fox2.kill()
	// The restarted node has no cached addresses, so it gets an /etc/hosts. The other nodes have no such file, and must
	// reconnect to it with their cached address.
	write(t, fox2.root+"/etc/hosts", "127.0.0.1 fox1\n127.0.0.2 fox2\n127.0.0.13 fox3\n")
	fox2.startAt("127.0.0.2", join)
	fox2.await("OK", "SET", "k", "last")
	fox1.await("last", "GET", "k")
	replica.await("OK", "REPLICAOF", "NO", "ONE")
	replica.await("last", "GET", "k")

	replica.kill()
	if strings.Contains(replica.log.String(), "does not report its settings") {
		t.Errorf("the lookup has used up the time for the primary's settings:\n%s", replica.log)
	}
}

// expectExit runs a command of foxtail on the host, and checks its exit code and a part of its output.
func (h *namedHost) expectExit(code int, mention string, args ...string) {
	h.t.Helper()
	cmd := h.command(append([]string{"foxtail"}, args...)...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), mention) {
		h.t.Fatalf("%s: foxtail %q: %v, want the exit code %d and %q:\n%s", h.name, args, err, code, mention, out)
	}
}

// The hosts use short names with a DNS search domain. Lookups in that domain fail with SERVFAIL, while the bare names
// get NXDOMAIN. Recovery and cutover must not conclude that those hosts no longer exist.
func TestFailingSearchDomain(t *testing.T) {
	if !isIsolated(t) {
		return
	}
	zone := new(sync.Map)
	server := serveZone(t, "127.0.0.53", zone)
	host := func(name string) *namedHost {
		h := newNamedHost(t, name+".corp.test", zone)
		write(t, h.root+"/etc/resolv.conf", "search other.test corp.test\nnameserver 127.0.0.53\n")
		return h
	}
	fox1, fox2, fox3, replica := host("fox1"), host("fox2"), host("fox3"), host("replica")
	const join = "--join=fox1:6379,fox2:6379,fox3:6379"
	const socket = "/data/control.sock"

	t.Log("the names resolve although an earlier domain fails")
	server.failingDomain.Store(new("other.test"))
	fox1.startAt("127.0.0.1", join)
	fox2.startAt("127.0.0.2", join)
	fox3.startAt("127.0.0.3", join)
	replica.startAt("127.0.0.4")
	for _, h := range []*namedHost{fox1, fox2, fox3} {
		h.await("raft_voters:3", "INFO", "raft")
	}
	fox3.await("OK", "SET", "k", "copied")
	replica.await("OK", "REPLICAOF", "fox1", "6379")
	replica.await("copied", "GET", "k")

	info, err := process.Ask(fox3.addr, "INFO", "raft")
	must(t, err)
	lastIndex := regexp.MustCompile(`raft_last_index:(\d+)`).FindStringSubmatch(info.Str)[1]

	t.Log("--ignore-dns does not ignore the members that reply")
	fox3.kill()
	fox3.expectExit(1, "the quorum is not lost", "recover", "--yes", "--ignore-dns", "/data")

	t.Log("no recovery takes the members for stopped")
	server.failingDomain.Store(new("corp.test"))
	fox3.expectExit(1, "add --ignore-dns", "recover", "--yes", "/data")
	fox3.expectExit(1, "add --ignore-dns", "recover", "--yes", "/data", "--before", lastIndex)

	t.Log("a cutover does not take the primary for stopped")
	replica.kill()
	fox1.await("OK", "SET", "k", "missing")
	replica.startAt("127.0.0.4")
	replica.await("copied", "GET", "k")
	if reply, err := process.Ask(replica.addr, "REPLICAOF", "NO", "ONE"); err == nil {
		t.Fatalf("REPLICAOF NO ONE replies %q, although a write is missing", reply.Str)
	}
	replica.await("OK", "REPLICAOF", "NO", "WAIT")

	t.Log("--ignore-dns recovers a stopped node, and a running node that remembers no address")
	fox1.kill()
	fox2.kill()
	fox2.expectExit(0, "done", "recover", "--yes", "--ignore-dns", "/data")
	fox3.startAt("127.0.0.3", join, "--control-socket", socket)
	fox3.await("raft_voters:3", "INFO", "raft")
	fox3.expectExit(1, "add --ignore-dns", "control", "recover", "--yes", "--socket", socket)
	fox3.expectExit(0, "done", "control", "recover", "--yes", "--ignore-dns", "--socket", socket)
	fox3.await("OK", "SET", "k", "recovered")
}
