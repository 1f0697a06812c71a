package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Server is one process that serves an address.
type Server struct {
	*Process
	Addr  string
	TLS   *tls.Config // nil if Addr is a plain port
	login []string    // the AUTH command that Ask sends first; nil if the server needs none
}

const startTimeout = 2 * time.Minute // with millions of keys to load

// Ask sends one command over a connection of its own.
func (s *Server) Ask(ctx context.Context, args ...string) (string, error) {
	v, err := s.askLast(ctx, args)
	return v.Str, err
}

// askLast sends commands over a connection of its own, and returns the last reply.
func (s *Server) askLast(ctx context.Context, commands ...[]string) (client.Value, error) {
	if s.login != nil {
		commands = slices.Insert(commands, 0, s.login)
	}
	return client.Ask(ctx, s.Addr, s.TLS, commands...)
}

// Ready waits until the server replies to PING.
func (s *Server) Ready(ctx context.Context) error {
	return s.waitFor(ctx, startTimeout, func(ctx context.Context) bool {
		pong, err := s.Ask(ctx, "PING")
		return err == nil && pong == "PONG"
	})
}

// start starts a Redis-protocol server and waits until it answers PING. In arguments, it replaces PORT and BUS with
// free ports, and DIR with a new directory.
func (f *Fleet) start(ctx context.Context, program, arguments string, more []string) (*Server, error) {
	return f.startWithTLS(ctx, program, arguments, more, nil)
}

// startWithTLS is like start, but PORT serves TLS unless secure is nil.
func (f *Fleet) startWithTLS(
	ctx context.Context, program, arguments string, more []string, secure *tls.Config,
) (*Server, error) {
	ports, err := f.Ports(2)
	if err != nil {
		return nil, err
	}
	dir, err := f.Dir()
	if err != nil {
		return nil, err
	}
	arguments = strings.NewReplacer("PORT", strconv.Itoa(ports[0]), "BUS", strconv.Itoa(ports[1]), "DIR", dir).Replace(arguments)
	p, err := f.Start(dir, program, append(strings.Fields(arguments), more...)...)
	if err != nil {
		return nil, err
	}
	s := &Server{Process: p, Addr: Local(ports[0]), TLS: secure}
	return s, s.Ready(ctx)
}

// StartFoxtail starts one node and waits until it is ready.
func (f *Fleet) StartFoxtail(ctx context.Context, directives ...string) (*Server, error) {
	return f.start(ctx, f.Foxtail, "--port PORT --cluster-port BUS --dir DIR --loglevel warning", directives)
}

// StartRedis starts redis-server, which saves nothing unless directives say so, and
// waits until it is ready.
func (f *Fleet) StartRedis(ctx context.Context, directives ...string) (*Server, error) {
	return f.StartRedisBinary(ctx, "redis-server", directives...)
}

// StartRedisBinary starts the given redis-server binary and waits until it is ready. Persistence is off unless the
// directives enable it.
func (f *Fleet) StartRedisBinary(ctx context.Context, binary string, directives ...string) (*Server, error) {
	return f.start(ctx, binary, redisArguments, append([]string{"--save", ""}, directives...))
}

const redisArguments = "--bind 127.0.0.1 --port PORT --dir DIR"

// StartValkey starts valkey-server and waits until it is ready. Persistence is off unless the directives enable it.
func (f *Fleet) StartValkey(ctx context.Context, directives ...string) (*Server, error) {
	return f.start(ctx, "valkey-server", redisArguments, append([]string{"--save", ""}, directives...))
}

// StartThree starts a cluster of three nodes and returns them, the leader first.
func (f *Fleet) StartThree(ctx context.Context, directives ...string) ([]*Server, error) {
	var nodes []*Server
	for i := range 3 {
		args := directives
		if i > 0 {
			args = append([]string{"--join", nodes[0].Addr}, directives...)
		}
		n, err := f.StartFoxtail(ctx, args...)
		if err != nil {
			return nodes, err
		}
		nodes = append(nodes, n)
	}
	return leaderFirst(ctx, nodes)
}

// leaderFirst waits until all nodes are voters, and moves the leader to the front.
func leaderFirst(ctx context.Context, nodes []*Server) ([]*Server, error) {
	for _, n := range nodes {
		if err := n.Joined(ctx, len(nodes)); err != nil {
			return nodes, err
		}
	}
	for i, n := range nodes {
		if n.Raft(ctx)["role"] == "leader" {
			nodes[0], nodes[i] = nodes[i], nodes[0]
			return nodes, nil
		}
	}
	return nodes, fmt.Errorf("none of %d nodes leads", len(nodes))
}

// StartShards starts a cluster of two single-node shards, and returns the two nodes.
func (f *Fleet) StartShards(ctx context.Context, directives ...string) ([]*Server, error) {
	first, err := f.StartFoxtail(ctx, directives...)
	if err != nil {
		return nil, err
	}
	second, err := f.StartFoxtail(ctx, append([]string{"--join", first.Addr, "--shard", "2"}, directives...)...)
	if err == nil {
		err = second.Joined(ctx, 1)
	}
	return []*Server{first, second}, err
}

// MoveDatabase moves a database to a shard.
func (s *Server) MoveDatabase(ctx context.Context, db, shard int) error {
	return s.Foxtail(ctx, "MOVE", "DB", strconv.Itoa(db), "TO", strconv.Itoa(shard))
}

// Foxtail sends a FOXTAIL subcommand that moves databases between shards, and waits until no move is in progress.
func (s *Server) Foxtail(ctx context.Context, words ...string) error {
	v, err := s.askLast(ctx, append([]string{"FOXTAIL"}, words...))
	if err == nil && v.IsError() {
		err = client.ReplyError(v.Str)
	}
	if err != nil {
		return err
	}
	return s.waitFor(ctx, startTimeout, func(ctx context.Context) bool {
		v, err := s.askLast(ctx, []string{"FOXTAIL", "SHARDS"})
		return err == nil && len(v.Elems) > 1 && !slices.ContainsFunc(v.Elems, func(shard client.Value) bool {
			return len(shard.Elems) == 0 || len(shard.Field("moves").Elems) > 0
		})
	})
}

// Raft returns the fields of the node's INFO raft, without the prefix "raft_" in their names. The map is empty if the
// node does not reply.
func (s *Server) Raft(ctx context.Context) map[string]string {
	m := map[string]string{}
	text, err := s.Ask(ctx, "INFO", "raft")
	if err != nil {
		return m
	}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			m[strings.TrimPrefix(name, "raft_")] = value
		}
	}
	return m
}

// Term is the node's Raft term, 0 if it does not reply.
func (s *Server) Term(ctx context.Context) int {
	term, err := strconv.Atoi(s.Raft(ctx)["term"])
	if err != nil {
		return 0
	}
	return term
}

// Joined waits until the node knows a leader, sees the given number of voters, and has applied the log up to its
// commit index.
func (s *Server) Joined(ctx context.Context, voters int) error {
	return s.waitFor(ctx, startTimeout, func(ctx context.Context) bool {
		r := s.Raft(ctx)
		return r["leader"] != "" && r["voters"] == strconv.Itoa(voters) && r["applied_index"] == r["commit_index"]
	})
}

// StartEtcd starts a cluster of three etcd members and waits until each listens.
func (f *Fleet) StartEtcd(ctx context.Context) ([]*Server, error) {
	const members = 3
	// Member i serves clients on ports[2*i], and its peers on the next entry of ports.
	ports, err := f.Ports(2 * members)
	if err != nil {
		return nil, err
	}
	var all []string
	for i := range members {
		all = append(all, fmt.Sprintf("m%d=http://%s", i, Local(ports[2*i+1])))
	}

	var servers []*Server
	for i := range members {
		dir, err := f.Dir()
		if err != nil {
			return servers, err
		}
		client, peer := "http://"+Local(ports[2*i]), "http://"+Local(ports[2*i+1])
		p, err := f.Start(dir, "etcd", "--name", fmt.Sprintf("m%d", i), "--data-dir", dir, "--log-level", "error",
			"--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer,
			"--initial-advertise-peer-urls", peer, "--initial-cluster", strings.Join(all, ","), "--initial-cluster-state", "new")
		if err != nil {
			return servers, err
		}
		servers = append(servers, &Server{Process: p, Addr: Local(ports[2*i])})
	}

	for _, s := range servers {
		err := s.waitFor(ctx, startTimeout, func(ctx context.Context) bool {
			c, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
			if err == nil {
				c.Close()
			}
			return err == nil
		})
		if err != nil {
			return servers, err
		}
	}
	return servers, nil
}

// Installed says whether a program is on the PATH, and in which version.
func Installed(program string) (version string, ok bool) {
	out, err := exec.Command(program, "--version").Output()
	first, _, _ := strings.Cut(string(out), "\n")
	return first, err == nil
}
