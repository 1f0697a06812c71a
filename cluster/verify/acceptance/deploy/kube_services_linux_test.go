//go:build integration

package deploy

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	// dnsDelay is how long the fake DNS server takes to learn of a change of the endpoints.
	dnsDelay = 2 * time.Second
	// dnsCacheTime is how long a pod's DNS answers are cached, including negative answers.
	dnsCacheTime = 4 * time.Second
	// proxyDelay is how long the fake kube-proxy takes to learn of a change of the endpoints.
	proxyDelay = 500 * time.Millisecond
)

// records is a snapshot of the addresses of the ready endpoints, keyed by the names SERVICE and POD.SERVICE.
type records struct {
	at        time.Time
	addresses map[string][]netip.Addr
}

// syncEndpoints records the endpoints that the EndpointSlice controller has published. REQUIRES: s.mu is held.
func (s *site) syncEndpoints(all []endpointSlice) {
	addresses := map[string][]netip.Addr{}
	for _, slice := range all {
		service := slice.Metadata.Labels["kubernetes.io/service-name"]
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready {
				addresses[service] = append(addresses[service], e.Addresses...)
				addresses[e.Hostname+"."+service] = e.Addresses
			}
		}
	}
	s.records = append(s.records, records{time.Now(), addresses})
}

// endpoints returns the addresses that a DNS name had at the time ago before now.
func (s *site) endpoints(name string, ago time.Duration) []netip.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range slices.Backward(s.records) {
		if time.Since(r.at) >= ago {
			return r.addresses[name]
		}
	}
	return nil
}

func (s *site) domain() string { return s.namespace + ".svc.cluster.local" }

// startDNS starts a fake cluster DNS server. It caches answers separately for each pod, so pods can get different
// answers.
func (s *site) startDNS() {
	socket, err := net.ListenPacket("udp", s.gateway.String()+":53")
	must(s.t, err)
	s.t.Cleanup(func() { s.check(socket.Close()) })
	askedAt := map[[2]string]time.Time{}
	resolve := func(from net.Addr, q dnsmessage.Question) ([]netip.Addr, bool) {
		name := strings.TrimSuffix(q.Name.String(), "."+s.domain()+".")
		if name == releaseName {
			return []netip.Addr{s.gateway}, true
		}
		key := [2]string{from.(*net.UDPAddr).IP.String(), name}
		if time.Since(askedAt[key]) > dnsCacheTime {
			askedAt[key] = time.Now()
		}
		addresses := s.endpoints(name, time.Since(askedAt[key])+dnsDelay)
		return addresses, len(addresses) > 0
	}
	s.tasks.Go(func() {
		if err := serveDNS(socket, resolve); !errors.Is(err, net.ErrClosed) {
			s.check(err)
		}
	})
}

func (s *site) serviceAddr() string { return s.gateway.String() + ":6379" }

// startServiceProxy starts a fake kube-proxy, which forwards each connection to one ready pod and does not retry.
func (s *site) startServiceProxy() {
	listener, err := net.Listen("tcp", s.serviceAddr())
	must(s.t, err)
	s.t.Cleanup(func() { s.check(listener.Close()) })
	s.tasks.Go(func() {
		for turn := 0; ; turn++ {
			conn, err := listener.Accept()
			if errors.Is(err, net.ErrClosed) || !s.check(err) {
				return
			}
			go func() {
				defer conn.Close()
				if ready := s.endpoints(releaseName, proxyDelay); len(ready) > 0 {
					forward(conn, ready[turn%len(ready)].String()+":6379")
				}
			}()
		}
	})
}

// forward proxies a client's connection to addr until either side closes. After an error, the client only sees a closed
// connection.
func forward(conn net.Conn, addr string) {
	backend, err := net.DialTimeout("tcp", addr, kubeWaitMax)
	if err != nil {
		return
	}
	go func() {
		defer backend.Close()
		io.Copy(backend, conn)
	}()
	io.Copy(conn, backend)
}

func (s *site) waitForService() {
	eventually(s.t, "the Service", func() error {
		return unless(len(s.endpoints(releaseName, proxyDelay)) > 0, "there is no endpoint")
	})
}
