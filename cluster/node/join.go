package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node/internal/sizefile"
	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/client"
)

// declareMembership copies the directives node-name and cluster-seed into cfg. If a seed is set, it also starts to
// watch the file that holds the desired number of nodes.
func (db *Node) declareMembership(cfg *cluster.Config) {
	cfg.Name = db.cfg.Str("node-name")
	cfg.Seed = db.cfg.Str("cluster-seed")
	if cfg.Seed != "" {
		file := sizefile.Open(db.cfg.Str("cluster-size-file"), db.log)
		cfg.Size = file.Size
		db.others.Go(func() { file.Watch(db.life) })
	}
}

// ask returns the function with which package cluster sends requests, such as a join, to the client port of another
// node. The credentials are read from the configuration once, here. The returned function is called on the event loop,
// and does its I/O in the background.
func (db *Node) ask() func(addr string, q cluster.Question, body []byte, done func([]byte, error)) {
	user, password := db.cfg.Str("join-user"), db.cfg.Str("join-password")
	if user == "" && password == "" {
		password = db.cfg.Str("requirepass")
	}
	return func(addr string, q cluster.Question, body []byte, done func([]byte, error)) {
		limit := 3 * time.Second
		login, secret := user, password
		if q == cluster.Who {
			limit = time.Second
			login, secret = "", ""
		}
		secure := db.security.dialPeers()
		var reply []byte
		var err error
		db.background(func() {
			ctx, cancel := context.WithTimeout(db.life, limit)
			defer cancel()
			reply, err = resp.AskNodeAs(ctx, addr, login, secret, secure, string(q), string(body))
		}, func() { done(reply, explainHangUp(q, err)) })
	}
}

// explainHangUp adds likely causes to the error from an address that accepts a connection but does not speak the
// client protocol. Only the initial identity request (Who) gets this hint, because later requests go to nodes that
// have already answered.
func explainHangUp(q cluster.Question, err error) error {
	if q != cluster.Who ||
		!errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, client.ErrReply) {
		return err
	}
	return fmt.Errorf("%w (join needs the client port of a node, not its cluster-port, and matching TLS settings)", err)
}
