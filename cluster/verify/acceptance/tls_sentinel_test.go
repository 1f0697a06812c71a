package acceptance

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// subscribeToSwitches subscribes to +switch-master, and returns a function that waits for the next message.
func subscribeToSwitches(t *testing.T, addr string, secure *tls.Config) (next func() string) {
	t.Helper()
	conn := dialOnceOpen(t, "tcp", addr)
	t.Cleanup(func() { conn.Close() })
	if secure != nil {
		conn = tls.Client(conn, secure)
	}
	if _, err := conn.Write(client.AppendCommand(nil, "SUBSCRIBE", "+switch-master")); err != nil {
		t.Fatal(err)
	}
	in := bufio.NewReader(conn)
	next = func() string {
		if err := conn.SetDeadline(time.Now().Add(harness.WaitMax)); err != nil {
			t.Fatal(err)
		}
		v, err := client.ReadReply(in, 0)
		if err != nil {
			t.Fatal(err)
		}
		return v.Elems[2].Str
	}
	next()
	return next
}

// While the nodes have port and tls-port, each Sentinel client gets the ports for its own kind of connection.
func TestSentinelClientsMoveToTLSOneAtATime(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("node")
	secure := ca.client("app")
	secure.ServerName = "127.0.0.1"
	const tlsPort = 1 << 15 // only announced, and so far from both ends that the inferred ports are valid
	sentinelPort := harness.FreePort(t)
	c := harness.Start(t, 1, "--sentinel-port", fmt.Sprint(sentinelPort),
		"--tls-port", fmt.Sprint(harness.FreePort(t)), "--cluster-announce-tls-port", fmt.Sprint(tlsPort),
		"--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca.file)
	first, second := c.Nodes[0], c.Add()
	c.Add()
	c.WaitVoters(3)
	sentinel := fmt.Sprint("127.0.0.1:", sentinelPort)

	// A node infers the TLS ports of the other nodes from the distance between its own two ports.
	offsets := map[*tls.Config]int{nil: 0, secure: tlsPort - first.Port}
	do(t, first, "RAFT", "TRANSFER", memberID(t, first))
	switches := map[*tls.Config]func() string{}
	for config, offset := range offsets {
		within(t, harness.WaitMax, "the master", func() error {
			v, err := client.Ask(context.Background(), sentinel, config,
				[]string{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"})
			if err == nil && (len(v.Elems) != 2 || v.Elems[1].Str != fmt.Sprint(first.Port+offset)) {
				err = fmt.Errorf("the reply is %v, want the port %d", v, first.Port+offset)
			}
			return err
		})
		switches[config] = subscribeToSwitches(t, sentinel, config)
	}

	do(t, first, "RAFT", "TRANSFER", memberID(t, second))
	for config, offset := range offsets {
		// On a busy machine, another election can come first.
		for !strings.HasSuffix(switches[config](), fmt.Sprint(" ", second.Port+offset)) {
		}
	}
}

func TestFailedTLSHandshakesAreLogged(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("node")
	ports := map[string]string{}
	args := []string{"--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca.file, "--appendonly", "no"}
	for _, name := range []string{"tls-port", "sentinel-port", "http-port", "rest-port"} {
		ports[name] = fmt.Sprint(harness.FreePort(t))
		args = append(args, "--"+name, ports[name])
	}
	n := harness.Start(t, 1, args...).Nodes[0]
	addr := func(name string) string { return net.JoinHostPort("127.0.0.1", ports[name]) }

	// A health check that only connects must not use up the message of its port.
	for name := range ports {
		dialOnceOpen(t, "tcp", addr(name)).Close()
	}
	_, plainErr := harness.Ask(addr("tls-port"), "PING")
	_, anonymousErr := askTLS(addr("sentinel-port"), ca.client(""))
	_, consoleErr := askTLS(addr("http-port"), newAuthority(t).client(""))
	_, restErr := askTLS(addr("rest-port"), newAuthority(t).client(""))
	if errs := []error{plainErr, anonymousErr, consoleErr, restErr}; slices.Contains(errs, nil) {
		t.Fatalf("a client was served: %v", errs)
	}

	for name, reason := range map[string]string{
		"tls-port": "does not use TLS", "sentinel-port": "didn't provide a certificate",
		"http-port": "bad certificate", "rest-port": "bad certificate",
	} {
		within(t, harness.WaitMax, "the message about "+name, func() error {
			for line := range strings.Lines(n.Log()) {
				if strings.Contains(line, "port="+ports[name]+" client=") && strings.Contains(line, reason) {
					return nil
				}
			}
			return fmt.Errorf("the log lacks %q", reason)
		})
	}
}
