package node

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/resp"
)

// Before a stopped node is recovered, it probes which other members are running. "foxtail recover" reads no
// configuration, and therefore has no TLS certificate for these probes.

// askFunc sends a request to the node at an address, and passes the reply to a callback. It is the type of
// cluster.Config.Ask.
type askFunc = func(addr string, q cluster.Question, body []byte, done func([]byte, error))

// askBefore asks the nodes at addrs for their identity in parallel, and returns an askFunc that answers from the
// collected replies. The argument own is the TLS configuration for dialing peers, or nil.
func askBefore(addrs []cluster.Addr, own *tls.Config) askFunc {
	type reply struct {
		said []byte
		err  error
	}
	var mu sync.Mutex
	var all sync.WaitGroup
	replies := map[string]reply{}
	for _, a := range addrs {
		all.Go(func() {
			said, err := askWho(a.Client(), own)
			mu.Lock()
			defer mu.Unlock()
			replies[a.Client()] = reply{said, err}
		})
	}
	all.Wait()
	return func(addr string, _ cluster.Question, _ []byte, done func([]byte, error)) {
		r, ok := replies[addr]
		if !ok { // a member that has come since the directory's list was written
			r.said, r.err = askWho(addr, own)
		}
		done(r.said, r.err)
	}
}

// askWho asks the node at an address who it is, without TLS and then with TLS. It returns cluster.ErrSilent if the
// address accepts connections and gives no answer. A node that is frozen, hangs in a log entry or requires a client
// certificate looks like that, and must not be taken for stopped.
func askWho(addr string, own *tls.Config) ([]byte, error) {
	// The certificate is not verified, because nothing secret is sent, and the reply can only prevent a recovery.
	attempts := []*tls.Config{nil, {InsecureSkipVerify: true}}
	if own != nil {
		attempts = []*tls.Config{own}
	}
	for _, secure := range attempts {
		// The connection is tried before the question. In the other order, a node whose port or DNS name appears
		// between the two would count as silent without having been asked.
		conn, err := net.DialTimeout("tcp", addr, askWhoTimeout)
		if err != nil {
			return nil, err
		}
		conn.Close()
		ctx, cancel := context.WithTimeout(context.Background(), askWhoTimeout)
		said, err := resp.AskNode(ctx, addr, "", secure, string(cluster.Who), "")
		cancel()
		if err == nil {
			return said, nil
		}
	}
	return nil, cluster.ErrSilent
}

const askWhoTimeout = 2 * time.Second
