package main

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/drive"
	"github.com/laurocaetano/foxtail/bench/server"
)

// productionGoal is the lowest rate of SET, as a multiple of the rate of Redis with WAITAOF.
const productionGoal = 2

// createLimitedUser has the rules that the manual recommends for an application, with a narrower pattern of keys.
var createLimitedUser = []string{
	"ACL", "SETUSER", "shop", "on", ">shop-secret", "~key:*", "+@all", "-@admin", "-@dangerous", "+info",
}

func logInAsLimitedUser(c *drive.Client) { c.Do("AUTH shop shop-secret") }

// measureProduction compares the cluster that foxtail init generates with Redis with TLS and two replicas, with and
// without WAITAOF. The clients of both log in as a limited user.
func measureProduction(ctx context.Context, b *bench) error {
	keys := smallKeys(b.keys)
	all, err := b.productionTriples(ctx)
	if err == nil {
		err = inParallel(all, func(who contender) error { return loadAsLimitedUser(ctx, who, keys) })
	}
	if err != nil {
		return err
	}

	set := func(c *drive.Client) { queueRandomValue(c, c.Rand.IntN(int(keys))) }
	for _, l := range replicatedLoads {
		if l.clients == 1 {
			continue
		}
		leader, err := leaderOf(ctx, all[0].servers)
		if err != nil {
			return err
		}
		all[0].addr, all[0].secure = leader.Addr, leader.TLS

		sides := l.sides(all, keys, set)
		for i := range sides {
			sides[i].prepare = logInAsLimitedUser
		}
		out, err := b.repeat(ctx, l.name, l.clients, sides...)
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}

		b.rateRows(l.name, out, sides)
		if ours, last := all[0], sides[len(sides)-1].contender; last.name == redisWithWaitAOF {
			row := ratioRow(l.name+", compared with "+last.name, atLeast(productionGoal, 0), "/s",
				ours, out.of(ours, throughput), last, out.of(last, throughput))
			row.Noise = out.noise
			b.row(row)
		}
	}
	return nil
}

// productionTriples starts the generated cluster, and a durable reference server with two replicas and TLS. The second
// contender is absent if the run has no reference server.
func (b *bench) productionTriples(ctx context.Context) ([]contender, error) {
	cluster, err := b.fleet.StartProduction(ctx)
	if err != nil {
		return nil, err
	}
	ours := at(foxtail, cluster.Nodes...)
	ours.settle = func() error {
		return errors.Join(awaitArchive(ctx, cluster.Nodes), awaitCompactions(ctx, cluster.Nodes))
	}
	if !b.hasReference() {
		return []contender{ours}, nil
	}

	path, err := b.referencePath()
	if err != nil {
		return nil, err
	}
	start := func(ctx context.Context, directives ...string) (*server.Server, error) {
		return cluster.StartRedis(ctx, path, directives...)
	}
	theirs, err := durableReference(ctx, start, []string{"--maxmemory", "1gb"})
	return []contender{ours, theirs}, err
}

// awaitArchive waits until the archive has all earlier writes, so that their archiving counts as the cluster's CPU time
// and does not slow the next contender. It fails if the archive does not work, because the cluster would do less work.
func awaitArchive(ctx context.Context, nodes []*server.Server) error {
	began := time.Now()
	return await(ctx, func() error {
		leader, err := leaderOf(ctx, nodes)
		if err != nil {
			return err
		}
		waited := time.Since(began)
		lag, err := infoNumber(ctx, leader, "persistence", "archive_lag_seconds")
		if err != nil {
			return err
		}
		// The lag is rounded down. Each request costs a TLS handshake, so the next one waits until it can succeed.
		if missing := time.Duration(lag+1)*time.Second - waited; missing > 0 {
			return errors.Join(fmt.Errorf("the archive lags by %d s", lag), pause(ctx, min(missing, time.Second)))
		}
		return nil
	})
}

// loadAsLimitedUser creates the limited user, who then writes all keys.
func loadAsLimitedUser(ctx context.Context, who contender, keys smallKeys) error {
	if _, err := who.servers[0].Ask(ctx, createLimitedUser...); err != nil {
		return err
	}
	pool, err := drive.Open(ctx, who.addr, who.secure, 4)
	if err != nil {
		return err
	}
	defer pool.Close()
	if err := pool.Each(ctx, logInAsLimitedUser); err != nil {
		return err
	}
	if err := pool.Fill(ctx, int(keys), queueRandomValue); err != nil {
		return err
	}
	return quiesce(ctx, who)
}

// queueRandomValue sets key number i of smallKeys to 64 random hexadecimal digits. Equal values would make the work of
// the archive's compression too easy.
func queueRandomValue(c *drive.Client, i int) {
	random := make([]byte, 0, 32)
	for len(random) < cap(random) {
		random = binary.LittleEndian.AppendUint64(random, c.Rand.Uint64())
	}
	c.Send("SET key:? ?", firstKey+i, hex.EncodeToString(random))
}
