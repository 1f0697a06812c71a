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
	// dnsDelay is the time after which DNS knows a change of the endpoints.
	dnsDelay = 2 * time.Second
	// dnsCacheTime is how long a pod gets the same answer again, including the answer that a name does not exist.
	dnsCacheTime = 4 * time.Second
	// proxyDelay is the time after which the Service follows a change of the endpoints.
	proxyDelay = 500 * time.Millisecond
)

// records has the addresses of the ready endpoints at one time, by SERVICE and by POD.SERVICE.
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

// endpoints returns the addresses that a name had some time ago.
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

// startDNS stands in for the cluster's DNS. Each pod has a cache of its own, so the pods get different answers.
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

// startServiceProxy stands in for kube-proxy: each connection goes to one ready pod, without a second attempt.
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

// forward connects a client with an address until either side closes. The client sees an error as a closed connection.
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
