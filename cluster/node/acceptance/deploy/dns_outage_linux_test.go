//go:build integration

package deploy

import (
	"errors"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/node/torture/process"
)

// mutedSocket is the socket of a name server that a test can silence.
type mutedSocket struct {
	net.PacketConn
	isSilent atomic.Bool
}

func (s *mutedSocket) WriteTo(answer []byte, to net.Addr) (int, error) {
	if s.isSilent.Load() {
		return len(answer), nil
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

// namedHost is a container that finds other containers only through two name servers.
type namedHost struct {
	*container
	name string
	zone *sync.Map
	addr string
	kill func()
	log  *strings.Builder // complete after kill
}

func newNamedHost(t *testing.T, name string, zone *sync.Map) *namedHost {
	h := &namedHost{container: newContainer(t), name: name, zone: zone}
	h.useTmpfs()
	write(t, h.root+"/etc/resolv.conf", "search .\nnameserver 127.0.0.53\nnameserver 127.0.0.54\n")
	return h
}

// startAt publishes an address for the host, and starts its node there.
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

// await repeats a command until its reply has a text.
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

// The first name server is silent throughout, so each lookup takes the resolver's 5 s.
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
	// The restarted node remembers no address. The other nodes must connect to it too, and have no such file.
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
