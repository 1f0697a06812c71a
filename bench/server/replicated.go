package server

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"
)

// StartReplicatedRedis starts a redis-server with the given number of replicas, and returns all servers, the primary
// first. The primary never disconnects a lagging replica, because a full resynchronization would skip work that is to
// be measured.
func (f *Fleet) StartReplicatedRedis(ctx context.Context, replicas int) ([]*Server, error) {
	primary, err := f.StartRedis(ctx, "--client-output-buffer-limit", "replica 0 0 0",
		"--repl-diskless-sync-delay", "0")
	if err != nil {
		return nil, err
	}
	host, port, err := net.SplitHostPort(primary.Addr)
	if err != nil {
		return nil, err
	}
	servers := []*Server{primary}
	for range replicas {
		replica, err := f.StartRedis(ctx, "--replicaof", host, port)
		if err != nil {
			return nil, err
		}
		servers = append(servers, replica)
	}
	return servers, primary.waitFor(ctx, time.Minute, func(ctx context.Context) bool {
		info, err := primary.Ask(ctx, "INFO", "replication")
		return err == nil && strings.Count(info, "state=online") == replicas
	})
}

// Replicated waits until the given number of replicas have applied all earlier writes to s.
func (s *Server) Replicated(ctx context.Context, replicas int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute) // longer than the WAIT, unlike the client's default
	defer cancel()
	// WAIT concerns only the writes of its own connection.
	wait := []string{"WAIT", strconv.Itoa(replicas), "30000"}
	reply, err := s.askLast(ctx, []string{"SET", "replicated", "1"}, wait)
	if err == nil && reply.Int < int64(replicas) {
		err = fmt.Errorf("%d of %d replicas have caught up", reply.Int, replicas)
	}
	return err
}
