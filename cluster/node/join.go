package node

import (
	"context"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/resp"
)

// ask returns the function by which the cluster asks other nodes, as a client of theirs. It
// is called on the loop, when that does not read the configuration any more.
func (db *Node) ask() func(addr string, q cluster.Question, body []byte, done func([]byte, error)) {
	password := db.cfg.Str("requirepass")
	return func(addr string, q cluster.Question, body []byte, done func([]byte, error)) {
		limit, secret := 3*time.Second, password
		if q == cluster.Who {
			limit, secret = time.Second, ""
		}
		secure := db.security.dialPeers()
		var reply []byte
		var err error
		db.background(func() {
			ctx, cancel := context.WithTimeout(db.life, limit)
			defer cancel()
			reply, err = resp.AskNode(ctx, addr, secret, secure, string(q), string(body))
		}, func() { done(reply, err) })
	}
}
