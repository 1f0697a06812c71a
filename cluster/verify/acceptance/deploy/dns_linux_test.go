//go:build integration

package deploy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/net/dns/dnsmessage"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/network"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// recordOrder is how a DNS server answers for a name with several addresses.
type recordOrder int

const (
	fixedOrder    recordOrder = iota
	rotating                  // each answer starts with the next address
	healthChecked             // a fixed order that omits the nodes whose /readyz fails
)

// nameServer is a DNS server that resolves one name to the addresses of all nodes.
type nameServer struct {
	name    string
	cluster *balanced

	mu    sync.Mutex
	order recordOrder
	first int // the node whose address starts the next answer
}

// startNameServer starts a DNS server on loopback, and sends all queries of this process there until the test ends.
func startNameServer(t *testing.T, name string, cluster *balanced) *nameServer {
	s := &nameServer{name: name, cluster: cluster}
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	must(t, err)
	before := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.DialUDP("udp", nil, socket.LocalAddr().(*net.UDPAddr))
	}}
	ended := make(chan error)
	go func() { ended <- serveDNS(socket, s.resolve) }()
	t.Cleanup(func() {
		net.DefaultResolver = before
		must(t, socket.Close())
		if err := <-ended; !errors.Is(err, net.ErrClosed) {
			t.Errorf("the DNS server: %v", err)
		}
	})
	return s
}

func (s *nameServer) resolve(_ net.Addr, q dnsmessage.Question) (addresses []netip.Addr, exists bool) {
	if exists = q.Name.String() == s.name+"."; exists && q.Type == dnsmessage.TypeA {
		addresses = s.addresses()
	}
	return addresses, exists
}

// serveDNS answers queries until the socket is closed. resolve returns a name's addresses, and whether the name exists.
func serveDNS(socket net.PacketConn, resolve func(from net.Addr, q dnsmessage.Question) ([]netip.Addr, bool)) error {
	for packet := make([]byte, 1500); ; {
		n, from, err := socket.ReadFrom(packet)
		if err != nil {
			return err
		}
		var m dnsmessage.Message
		if err := m.Unpack(packet[:n]); err != nil {
			return err
		}
		m.Response, m.Authoritative, m.Additionals = true, true, nil
		q := m.Questions[0]
		if addresses, exists := resolve(from, q); !exists {
			m.RCode = dnsmessage.RCodeNameError
		} else if q.Type == dnsmessage.TypeA {
			for _, addr := range addresses {
				m.Answers = append(m.Answers, dnsmessage.Resource{
					Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
					Body:   &dnsmessage.AResource{A: addr.As4()},
				})
			}
		}
		answer, err := m.Pack()
		if err == nil {
			_, err = socket.WriteTo(answer, from)
		}
		if err != nil {
			return err
		}
	}
}

func (s *nameServer) addresses() (all []netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	nodes := s.cluster.nodes
	for offset := range nodes {
		i := (s.first + offset) % len(nodes)
		readiness := fmt.Sprintf("http://%s:%d/readyz", nodes[i].Host, s.cluster.httpPorts[i])
		if s.order != healthChecked || isReady(readiness) {
			all = append(all, netip.MustParseAddr(nodes[i].Host))
		}
	}
	if s.order == rotating {
		s.first = (s.first + 1) % len(nodes)
	}
	return all
}

func isReady(url string) bool {
	client := http.Client{Timeout: 500 * time.Millisecond, Transport: &http.Transport{DisableKeepAlives: true}}
	reply, err := client.Get(url)
	if err != nil {
		return false
	}
	defer reply.Body.Close()
	return reply.StatusCode == http.StatusOK
}

func (s *nameServer) set(order recordOrder, first int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.order, s.first = order, first
}

// checkedOptions returns the go-redis options that docs/operate/load-balancer.md recommends. dnsRecipe checks that they
// match the page.
func checkedOptions(addr string) *redis.Options {
	return &redis.Options{
		Addr:      addr,
		OnConnect: func(ctx context.Context, c *redis.Conn) error { return c.Ping(ctx).Err() },
	}
}

func defaultOptions(addr string) *redis.Options { return &redis.Options{Addr: addr} }

// patientOptions returns the default options with a long dial timeout, so that a slow machine cannot make the client
// skip an address.
func patientOptions(addr string) *redis.Options {
	return &redis.Options{Addr: addr, DialTimeout: 3 * harness.WaitMax}
}

// dnsRecipe returns the DNS name that docs/operate/load-balancer.md uses, and checks that checkedOptions matches the
// client options on that page.
func dnsRecipe(t *testing.T) (name string) {
	page := read(t, module+"/docs/operate/load-balancer.md")
	records := regexp.MustCompile(`(?m)^ *(\S+)\. +\d+ +IN +A +10\.0\.0\.\d$`).FindAllStringSubmatch(page, -1)
	if len(records) != 3 || slices.ContainsFunc(records, func(r []string) bool { return r[1] != records[0][1] }) {
		t.Fatalf("want three records of one name in the page, got %q", records)
	}
	option := regexp.MustCompile(`\tOnConnect: .*`)
	if got, want := option.FindString(page), option.FindString(read(t, "dns_linux_test.go")); got != want {
		t.Fatalf("the page has the option %q, and the test %q", got, want)
	}
	return records[0][1]
}

// TestDNS checks the DNS recipe of docs/operate/load-balancer.md. The fault always hits the leader, which is the
// client's node and the first address. The test replaces the process' resolver, so it must not run in parallel.
func TestDNS(t *testing.T) {
	tier.Slow(t)
	if err := network.Supported(); err != nil {
		t.Skip(err)
	}
	b := startNodes(t, true)
	dns := startNameServer(t, dnsRecipe(t), b)
	for _, trial := range []dnsTrial{
		{"default-killed", defaultOptions, fixedOrder, killNode, ""},
		{"default-unplugged", defaultOptions, fixedOrder, unplugNode, ""},
		{"default-partitioned", patientOptions, fixedOrder, partitionNode, "EOF"},
		{"default-paused", patientOptions, fixedOrder, pauseNode, "timeout"},
		{"rotating-killed", checkedOptions, rotating, killNode, ""},
		{"rotating-unplugged", checkedOptions, rotating, unplugNode, ""},
		{"rotating-partitioned", checkedOptions, rotating, partitionNode, ""},
		{"rotating-paused", checkedOptions, rotating, pauseNode, ""},
		{"health-checked-killed", checkedOptions, healthChecked, killNode, ""},
		{"health-checked-unplugged", checkedOptions, healthChecked, unplugNode, ""},
		{"health-checked-partitioned", checkedOptions, healthChecked, partitionNode, ""},
		{"health-checked-paused", checkedOptions, healthChecked, pauseNode, ""},
	} {
		t.Run(trial.name, func(t *testing.T) { trial.run(t, b, dns) })
	}
}

type dnsTrial struct {
	name    string
	options func(addr string) *redis.Options
	order   recordOrder
	fault   nodeFault
	stuck   string // a part of the error that the client keeps getting, or "" if another node must serve the client
}

func (trial dnsTrial) run(t *testing.T, b *balanced, dns *nameServer) {
	b.waitVoting(t)
	leader, err := process.Leader(b.nodes)
	must(t, err)
	dns.set(fixedOrder, leader)
	client := trial.connect(t, dns.name, b.nodes[leader])
	dns.set(trial.order, leader)
	repair, err := trial.fault(b, leader)
	must(t, err)
	defer func() { must(t, repair()) }()
	began := time.Now()
	write := func() error { _, err := client.do("SET", t.Name()+":after", "1"); return err }
	if trial.stuck != "" {
		// After faultTime, the other nodes have elected a leader. If the faulty node still runs, it has closed its
		// client connections.
		harness.Within(t, 2*harness.WaitMax, "a lasting error", func() error {
			err := write()
			if err == nil {
				t.Fatal("the client is served: correct the page")
			}
			if time.Since(began) > faultTime && strings.Contains(err.Error(), trial.stuck) {
				return nil
			}
			return err
		})
		return
	}
	harness.Within(t, 2*harness.WaitMax, "a write at another node", write)
	t.Logf("outage: %v", time.Since(began).Round(100*time.Millisecond))
	harness.Within(t, 2*harness.WaitMax, "the write from before the fault", func() error {
		_, err := client.do("GET", t.Name()) // go-redis reports a missing key as an error.
		return err
	})
}

// connect returns a client that has connected to node n through the DNS name, and has written a key.
func (trial dnsTrial) connect(t *testing.T, name string, n *process.Node) (client goRedis) {
	must(t, process.Until("a client at the first address", func() error {
		client = goRedis{redis.NewClient(trial.options(fmt.Sprint(name, ":", n.Port)))}
		_, writeErr := client.do("SET", t.Name(), "1")
		info, err := client.do("CLIENT", "INFO")
		if writeErr != nil || nodeOf(info) != "laddr="+n.Addr() {
			return errors.Join(fmt.Errorf("the client is at %q", nodeOf(info)), writeErr, err, client.Close())
		}
		return nil
	}))
	t.Cleanup(func() { must(t, client.Close()) })
	return client
}
