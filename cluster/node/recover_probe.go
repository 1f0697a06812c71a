package node

import (
	"context"
	"crypto/tls"
	"errors"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/resp"
)

// A stopped node asks the other members who is there, before it is recovered. It has no configuration, and so no
// certificate.

// askFunc is the type of cluster.Config.Ask.
type askFunc = func(addr string, q cluster.Question, body []byte, done func([]byte, error))

// askBefore asks the nodes at these addresses who they are. It returns a function that has their replies.
func askBefore(addrs []cluster.Addr) askFunc {
	type reply struct {
		said []byte
		err  error
	}
	var mu sync.Mutex
	var all sync.WaitGroup
	replies := map[string]reply{}
	for _, a := range addrs {
		all.Go(func() {
			said, err := askWho(a.Client())
			mu.Lock()
			defer mu.Unlock()
			replies[a.Client()] = reply{said, err}
		})
	}
	all.Wait()
	return func(addr string, _ cluster.Question, _ []byte, done func([]byte, error)) {
		r, ok := replies[addr]
		if !ok { // a member that has come since the directory's list was written
			r.said, r.err = askWho(addr)
		}
		done(r.said, r.err)
	}
}

func askWho(addr string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	said, err := resp.AskNode(ctx, addr, "", nil, string(cluster.Who), "")
	if err == nil {
		return said, nil
	}
	// nothing secret is sent, and the reply is only compared with what the directory has
	secure := &tls.Config{InsecureSkipVerify: true}
	conn, dialErr := (&tls.Dialer{Config: secure}).DialContext(ctx, "tcp", addr)
	var alert tls.AlertError
	if dialErr != nil && !errors.As(dialErr, &alert) {
		return nil, err
	}
	if dialErr == nil {
		conn.Close()
	}
	if said, err = resp.AskNode(ctx, addr, "", secure, string(cluster.Who), ""); err != nil {
		return nil, cluster.ErrSilent
	}
	return said, nil
}
