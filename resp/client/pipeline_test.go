package client

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// outcomes summarizes results, with one word for each.
func outcomes(results []Result) string {
	var words []string
	for _, r := range results {
		var reply ReplyError
		switch {
		case errors.As(r.Err, new(*UncertainError)):
			words = append(words, "uncertain")
		case errors.Is(r.Err, ErrNotSent):
			words = append(words, "unsent")
		case errors.As(r.Err, &reply):
			words = append(words, reply.Code())
		case r.Err != nil:
			words = append(words, "failed")
		default:
			words = append(words, r.Value.Str)
		}
	}
	return strings.Join(words, " ")
}

// failsAt returns a fault function for peerNode that injects the fault at the nth command with the given name.
func failsAt(name string, n int32, fault string) func(string) string {
	var count atomic.Int32
	return func(got string) string {
		if got == name && count.Add(1) == n {
			return fault
		}
		return ""
	}
}

func TestPipelineAfterAFault(t *testing.T) {
	for _, c := range []struct {
		name  string
		once  bool
		fault func(string) string
		want  string
		sets  int
	}{
		{"none", false, nil, "OK OK OK 3", 3},
		{"an error reply", false, failsAt("SET", 2, "-WRONGTYPE\r\n"), "OK WRONGTYPE OK 3", 2},
		{"a lost reply", false, failsAt("SET", 2, "apply+close"), "OK uncertain uncertain failed", 2},
		{"a lost reply with ONCE", true, failsAt("SET", 2, "apply+close"), "OK OK OK 3", 3},
		{"a lost read", false, failsAt("GET", 1, "close"), "OK OK OK 3", 3},
		{"the last write is refused", false, failsAt("SET", 3, "-TRYAGAIN\r\n"), "OK OK OK 3", 3},
		{"a retry would reorder writes", false, failsAt("SET", 2, "-TRYAGAIN\r\n"), "OK TRYAGAIN OK 3", 2},
		{"and so with ONCE", true, failsAt("SET", 2, "-UNCERTAIN\r\n"), "OK uncertain OK 3", 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			store := newPeerStore()
			db := dialPeers(t, Options{Once: c.once}, startPeer(t, store, c.fault), startPeer(t, store, nil))
			results, err := db.Pipeline(t.Context(),
				[]any{"SET", "k", 1}, []any{"SET", "k", 2}, []any{"SET", "k", 3}, []any{"GET", "k"})
			store.Lock()
			defer store.Unlock()
			if got := outcomes(results); got != c.want || store.sets != c.sets {
				t.Errorf("got %q after %d writes, want %q after %d", got, store.sets, c.want, c.sets)
			}
			if (err == nil) != strings.HasPrefix(c.want, "OK OK OK") {
				t.Errorf("the pipeline's error is %v", err)
			}
		})
	}
}

func TestPipelineRenewsItsSessionAndSendsKeylessCommandsInOrder(t *testing.T) {
	store := newPeerStore()
	db := dialPeers(t, Options{Once: true}, startPeer(t, store, nil))
	for range 2 {
		results, err := db.Pipeline(t.Context(),
			[]any{"SET", "k", 1}, []any{"SET", "k", 2}, []any{"PUBLISH", "c", "m"},
			[]any{"SET", "k", 3}, []any{"GET", "k"})
		if got := outcomes(results); got != "OK OK  OK 3" || err != nil {
			t.Fatalf("got %q, %v", got, err)
		}
		store.endSessions()
	}
}

func TestPipelineSendsNothingAfterAFailure(t *testing.T) {
	store := newPeerStore()
	db := dialPeers(t, Options{}, startPeer(t, store, failsAt("SET", 1, "close")))
	results, err := db.Pipeline(t.Context(), []any{"SET", "k", 1}, []any{"MULTI"})
	if got := outcomes(results); got != "unsent failed" || !strings.Contains(fmt.Sprint(err), "MULTI") {
		t.Errorf("with an invalid command: got %q, %v", got, err)
	}
	large := strings.Repeat("x", batchBytesMax)
	results, err = db.Pipeline(t.Context(), []any{"SET", "k", large}, []any{"SET", "k", large})
	if got := outcomes(results); got != "uncertain unsent" || !errors.As(err, new(*UncertainError)) {
		t.Errorf("after a lost reply: got %q, %v", got, err)
	}
}

// The peer reads the next command only after the client has read the previous reply, and both directions exceed the
// socket buffers. The client would deadlock unless it reads while it writes.
func TestLongPipelineOverTLS(t *testing.T) {
	peer, roots := startTLSPeer(t, tls.NoClientCert)
	db := dialPeers(t, Options{TLS: &tls.Config{RootCAs: roots}}, peer)
	var commands [][]any
	value := strings.Repeat("x", 20_000)
	for i := range 500 {
		commands = append(commands, []any{"SET", "k", fmt.Sprint(value, i)}, []any{"GET", "k"})
	}
	results, err := db.Pipeline(t.Context(), commands...)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 500 {
		if got := results[2*i+1].Value.Str; got != fmt.Sprint(value, i) {
			t.Fatalf("read %d returns the value of write %s", i, strings.TrimLeft(got, "x"))
		}
	}
}

// startTLSPeer starts a peer with the certificate of package httptest, which is valid for 127.0.0.1.
func startTLSPeer(t *testing.T, auth tls.ClientAuthType) (*peerNode, *x509.CertPool) {
	web := httptest.NewTLSServer(nil)
	web.Close()
	roots := x509.NewCertPool()
	roots.AddCert(web.Certificate())
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: web.TLS.Certificates, ClientAuth: auth})
	if err != nil {
		t.Fatal(err)
	}
	p := &peerNode{l: l, store: newPeerStore(), conns: map[net.Conn]bool{}}
	p.wg.Go(p.accept)
	t.Cleanup(p.stop)
	return p, roots
}

func TestTLSErrorsIncludeCause(t *testing.T) {
	peer, roots := startTLSPeer(t, tls.RequireAnyClientCert)
	for want, config := range map[string]*tls.Config{
		"unknown authority":    {RootCAs: x509.NewCertPool()},
		"not other.test":       {RootCAs: roots, ServerName: "other.test"},
		"certificate required": {RootCAs: roots},
	} {
		_, err := Dial(t.Context(), []string{peer.addr()}, Options{TLS: config, Timeout: time.Minute})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}
