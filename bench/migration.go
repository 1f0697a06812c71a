package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// measureMigration migrates data from redis-server to a three-node cluster and back, while clients keep writing to the
// current primary.
func measureMigration(ctx context.Context, b *bench) error { return migrate(ctx, b, false) }

// measureMigrationFaults measures a live migration from redis-server and back, during which the cluster's leader is
// killed and redis-server is restarted.
func measureMigrationFaults(ctx context.Context, b *bench) error { return migrate(ctx, b, true) }

// migration holds the servers and the writing clients of one run of the migration benchmark.
type migration struct {
	*bench
	redis *server.Server
	nodes []*server.Server
	load  *migrationLoad
}

// migrate moves the data and the writing clients from Redis to a cluster and back, and verifies both moves. If faults
// is true, the leader is killed and Redis restarts while the cluster replicates from Redis.
func migrate(ctx context.Context, b *bench, faults bool) error {
	keys := b.size(100_000, 5_000_000)
	redis, err := b.fleet.StartRedis(ctx, "--repl-diskless-sync-delay", "0", "--repl-backlog-size", "512mb",
		"--client-output-buffer-limit", "replica 0 0 0")
	if err != nil {
		return err
	}
	m := &migration{bench: b, redis: redis}
	if err := load.Each(ctx, redis.Addr, keys, migratedKey); err != nil {
		return err
	}

	m.load = startMigrationLoad(ctx, redis.Addr, 10_000)
	defer m.load.stop()
	if m.nodes, err = b.fleet.StartThree(ctx); err != nil {
		return err
	}

	steps := []func(context.Context) error{
		m.followRedis, m.lag, m.compare, m.takeOver, m.checkWrites,
		m.followCluster, m.compare, m.giveBack, m.checkWrites,
	}
	if faults {
		steps = slices.Insert(steps, 1, m.killLeader, m.restartSource)
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// migratedKey appends the command that creates key i of the initial data set. Every ten keys include six strings, a
// hash, a list, a set and a sorted set.
func migratedKey(buf []byte, i int) []byte {
	key, n := strconv.Itoa(i), strconv.Itoa(i%100)
	switch i % 10 {
	case 0:
		return client.AppendCommand(buf, "HSET", "h"+key, "name", "fox", "age", n, "city", "Lisbon")
	case 1:
		return client.AppendCommand(buf, "RPUSH", "l"+key, n, "b", "c")
	case 2:
		return client.AppendCommand(buf, "SADD", "t"+key, n, "b", "c")
	case 3:
		return client.AppendCommand(buf, "ZADD", "z"+key, n, "a", "2.5", "b")
	case 4:
		return client.AppendCommand(buf, "SETEX", "s"+key, "1000000", strings.Repeat("x", 64))
	}
	return client.AppendCommand(buf, "SET", "s"+key, strings.Repeat("x", 64))
}

// took reports the seconds elapsed since the given time, in a row with the given name.
func (m *migration) took(what string, since time.Time) {
	m.row(report.Row{Name: what, Value: time.Since(since).Seconds(), Unit: "s"})
}

// waitInfo polls INFO replication on s until done returns true. The argument of done looks up a field of the reply.
func waitInfo(ctx context.Context, s *server.Server, done func(field func(name string) string) bool) error {
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for {
		text, err := s.Ask(ctx, "INFO", "replication")
		field := func(name string) string {
			_, rest, _ := strings.Cut("\n"+text, "\n"+name+":")
			value, _, _ := strings.Cut(rest, "\r")
			return value
		}
		if err == nil && done(field) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; INFO replication of %s: %v\n%s", ctx.Err(), s.Addr, err, text)
		case <-poll.C:
		}
	}
}

func isUp(field func(string) string) bool { return field("master_link_status") == "up" }

func replicaOf(ctx context.Context, replica, source *server.Server) error {
	host, port, _ := strings.Cut(source.Addr, ":")
	_, err := replica.Ask(ctx, "REPLICAOF", host, port)
	return err
}

func (m *migration) followRedis(ctx context.Context) error {
	began := time.Now()
	err := replicaOf(ctx, m.nodes[0], m.redis)
	for _, n := range m.nodes {
		if err == nil {
			err = waitInfo(ctx, n, isUp)
		}
	}
	m.took("the cluster follows redis-server: copy", began)
	return err
}

// killLeader reports how long the loss of the leader interrupts the replication from Redis, and then restarts the
// killed node.
func (m *migration) killLeader(ctx context.Context) error {
	leader, err := leaderOf(ctx, m.nodes)
	if err == nil {
		err = leader.Kill()
	}
	if err != nil {
		return err
	}

	began := time.Now()
	others := slices.DeleteFunc(slices.Clone(m.nodes), func(n *server.Server) bool { return n == leader })
	if err := m.arrives(ctx, others[0]); err != nil {
		return err
	}
	m.took("the same after kill -9 of the leader: the next write of redis-server arrives", began)

	if err := leader.Process.Start(); err != nil {
		return err
	}
	return leader.Joined(ctx, len(m.nodes))
}

// restartSource shuts redis-server down with its data, so that the cluster has to connect to the next process.
func (m *migration) restartSource(ctx context.Context) error {
	began := time.Now()
	if _, err := m.redis.Ask(ctx, "SHUTDOWN", "SAVE"); err != nil && ctx.Err() != nil {
		return err // other errors are expected, because SHUTDOWN closes the connection
	}
	select {
	case <-m.redis.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	err := m.redis.Process.Start()
	if err == nil {
		err = m.redis.Ready(ctx)
	}
	m.took("redis-server restarts", began)
	began = time.Now()
	if err == nil {
		err = m.arrives(ctx, m.nodes[0])
	}
	m.took("the next write arrives", began)
	return err
}

// arrives writes a random marker to redis-server, and waits until the marker has replicated to node n.
func (m *migration) arrives(ctx context.Context, n *server.Server) error {
	mark := strconv.FormatUint(rand.Uint64(), 10)
	if _, err := m.redis.Ask(ctx, "SET", "mark", mark); err != nil {
		return err
	}
	for {
		if got, err := n.Ask(ctx, "GET", "mark"); err == nil && got == mark {
			return nil
		} else if ctx.Err() != nil {
			return errors.Join(ctx.Err(), err)
		}
	}
}

// lag reports the replication delay from redis-server to a Foxtail node.
func (m *migration) lag(ctx context.Context) error {
	var ms []float64
	for range m.size(100, 200) {
		began := time.Now()
		if err := m.arrives(ctx, m.nodes[1]); err != nil {
			return err
		}
		ms = append(ms, millis(time.Since(began)))
	}
	m.row(report.Row{Name: "a write at redis-server is at a node, median", Value: report.Median(ms), Unit: "ms"})
	m.row(report.Row{Name: "the same, p99", Value: report.Quantile(ms, 0.99), Unit: "ms"})
	return nil
}

// compare pauses the clients, and compares all keys of both sides.
func (m *migration) compare(ctx context.Context) error {
	defer m.load.pause()()
	if err := m.level(ctx); err != nil {
		return err
	}
	return m.compareKeys(ctx)
}

// compareKeys fails if Redis and the cluster have different keys or values. REQUIRES: no client writes.
func (m *migration) compareKeys(ctx context.Context) error {
	// Unlike INFO, DBSIZE is linearizable, so a follower counts the latest writes too.
	theirs, errTheirs := keyCount(ctx, m.redis.Addr)
	ours, errOurs := keyCount(ctx, m.nodes[1].Addr)
	if err := errors.Join(errTheirs, errOurs); err != nil {
		return err
	}

	out, err := exec.CommandContext(ctx, m.fleet.Foxtail,
		"import", "redis://"+m.redis.Addr, "--verify", "--to", m.nodes[1].Addr).CombinedOutput()
	if err != nil || theirs != ours {
		return fmt.Errorf("the data differs: %d and %d keys, %w\n%s", theirs, ours, err, out)
	}
	m.say("    %d keys; %s", ours, strings.TrimSpace(string(out)))
	return nil
}

// level waits until the replica has reached the replication offset of its source. REQUIRES: no client writes.
func (m *migration) level(ctx context.Context) error {
	source, replica := m.redis, m.nodes[1]
	if m.load.atCluster() {
		source, replica = replica, source
	}
	end := ""
	hasEnd := func(field func(string) string) bool { end = field("master_repl_offset"); return end != "" }
	if err := waitInfo(ctx, source, hasEnd); err != nil {
		return err
	}
	want, err := strconv.ParseInt(end, 10, 64)
	if err != nil {
		return err
	}
	return waitInfo(ctx, replica, func(field func(string) string) bool {
		got, err := strconv.ParseInt(field("slave_repl_offset"), 10, 64)
		return err == nil && got >= want
	})
}

// takeOver stops writes at redis-server, promotes the Foxtail cluster to primary, switches the clients to it, and
// reports the write outage.
func (m *migration) takeOver(ctx context.Context) error {
	m.load.begin()
	_, err := m.redis.Ask(ctx, "CONFIG", "SET", "min-replicas-to-write", "9")
	if err == nil {
		m.load.use(m.nodes...)
		_, err = m.nodes[0].Ask(ctx, "REPLICAOF", "NO", "ONE")
	}
	return m.outage(ctx, "clients go on at the cluster: longest time without a write", err)
}

func (m *migration) followCluster(ctx context.Context) error {
	if _, err := m.redis.Ask(ctx, "CONFIG", "SET", "min-replicas-to-write", "0"); err != nil {
		return err
	}
	began := time.Now()
	err := replicaOf(ctx, m.redis, m.nodes[1])
	if err == nil {
		err = waitInfo(ctx, m.redis, isUp)
	}
	m.took("redis-server follows the cluster: copy", began)
	return err
}

// giveBack promotes redis-server to primary again, switches the clients to it, and reports the write outage.
func (m *migration) giveBack(ctx context.Context) error {
	m.load.begin()
	resume := m.load.pause()
	err := m.level(ctx)
	if err == nil {
		_, err = m.redis.Ask(ctx, "REPLICAOF", "NO", "ONE")
	}
	m.load.use(m.redis)
	resume()
	return m.outage(ctx, "clients go on at redis-server: longest time without a write", err)
}

func (m *migration) outage(ctx context.Context, what string, err error) error {
	if err != nil {
		return err
	}
	longest, err := m.load.longest(ctx)
	m.row(report.Row{Name: what, Value: millis(longest), Unit: "ms"})
	return err
}

// checkWrites reports how many acknowledged writes are missing from the server that the clients currently use.
func (m *migration) checkWrites(ctx context.Context) error {
	defer m.load.pause()()
	return m.reportLostWrites(ctx)
}

// reportLostWrites is checkWrites for clients that are already paused.
func (m *migration) reportLostWrites(ctx context.Context) error {
	lost, err := m.load.check(ctx)
	if err != nil {
		return err
	}
	written := report.Count(float64(m.load.acknowledged()))
	m.row(report.Row{Name: "acknowledged writes that are lost, of " + written,
		Value: float64(lost), Goal: report.Goal{None: true}})
	return nil
}
