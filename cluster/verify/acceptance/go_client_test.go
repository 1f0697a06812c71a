package acceptance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// shop simulates an application whose goroutines share one Go client, and whose requests are cancelled at random.
type shop struct {
	t  *testing.T
	db *client.Client

	locked, counted, uncertain, mirrored atomic.Int64

	mu     sync.Mutex
	tokens []int64 // the fencing tokens that were granted so far, sorted
}

// runShop runs 100 worker goroutines, and a reader that mirrors the data from a change stream, until faults returns. It
// then checks their results.
func runShop(t *testing.T, db *client.Client, faults func(*shop)) {
	s := &shop{t: t, db: db}
	start, err := db.Do(t.Context(), "FOXTAIL", "CHANGES", "changes", "MATCH", "shop:*", "MAXLEN", 10_000_000)
	if err != nil {
		t.Fatal(err)
	}

	var workers, reader sync.WaitGroup
	defer reader.Wait()
	defer workers.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 5*harness.WaitMax)
	defer cancel()
	working, stop := context.WithCancel(ctx)
	defer stop()

	mirror := map[string]string{}
	position := start.Str
	reader.Go(func() { position = s.follow(ctx, mirror, position) })
	requests := []func(context.Context) error{s.lock, s.count, s.stock}
	for i := range 100 {
		workers.Go(func() { s.serve(working, requests[i%len(requests)]) })
	}
	s.awaitProgress()
	faults(s)
	stop()
	workers.Wait()
	s.mark(ctx)
	reader.Wait()

	// A cancelled write may still take effect late, so read the data again until no change arrives during the read.
	var stored map[string]string
	for before := int64(-1); before != s.mirrored.Load() && !t.Failed(); {
		before = s.mirrored.Load()
		stored = s.readAll(ctx)
		s.mark(ctx)
		position = s.follow(ctx, mirror, position)
	}
	if !maps.Equal(mirror, stored) {
		t.Errorf("the mirror is %v, but the range is %v", mirror, stored)
	}

	counter := s.number(stored["shop:counter"])
	counted, uncertain := s.counted.Load(), s.uncertain.Load()
	t.Logf("%d locks, %d changes, counter %d after %d certain and %d uncertain increments",
		s.locked.Load(), s.mirrored.Load(), counter, counted, uncertain)
	if counter < counted || counter > counted+uncertain {
		t.Error("the counter disagrees with the reported outcomes")
	}
}

// serve repeats a request until ctx ends, and cancels every tenth request.
func (s *shop) serve(ctx context.Context, request func(context.Context) error) {
	for ctx.Err() == nil {
		one, cancel := context.WithCancel(ctx)
		if rand.N(10) == 0 {
			time.AfterFunc(rand.N(20*time.Millisecond), cancel)
		}
		err := request(one)
		isCancelled := one.Err() != nil && errors.Is(err, one.Err())
		cancel()

		if err != nil && !isCancelled && !errors.Is(err, client.ErrLockLost) {
			s.t.Errorf("a request has failed without a cancellation: %v", err)
			return
		}
	}
}

func (s *shop) lock(ctx context.Context) error {
	const ttl = 200 * time.Millisecond // The TTL is short, because a cancelled request may leave its lock held.
	var earlier int64
	s.mu.Lock()
	if n := len(s.tokens); n > 0 {
		earlier = s.tokens[n-1]
	}
	s.mu.Unlock()

	lock, err := s.db.Lock(ctx, "lock", ttl)
	if err != nil {
		return err
	}

	s.mu.Lock()
	i, isRepeated := slices.BinarySearch(s.tokens, lock.Token())
	isOvertaken := i < len(s.tokens)
	s.tokens = slices.Insert(s.tokens, i, lock.Token())
	s.mu.Unlock()
	if isRepeated || lock.Token() <= earlier {
		return fmt.Errorf("token %d is repeated, or not above the earlier token %d", lock.Token(), earlier)
	}
	s.locked.Add(1)

	if err := lock.Extend(ctx, ttl); err != nil {
		return err
	}
	if isOvertaken {
		return fmt.Errorf("token %d holds the lock after a higher token", lock.Token())
	}
	return lock.Release(ctx)
}

func (s *shop) count(ctx context.Context) error {
	old, err := s.db.Get(ctx, "shop:counter")
	if err != nil {
		return err
	}

	isSet, err := s.db.CompareAndSet(ctx, "shop:counter", old, fmt.Append(nil, s.number(string(old))+1))
	if isSet {
		s.counted.Add(1)
	} else if errors.As(err, new(*client.UncertainError)) {
		s.uncertain.Add(1)
	}
	return err
}

func (s *shop) stock(ctx context.Context) error {
	key := fmt.Sprint("shop:item:", rand.N(500))
	if rand.N(4) == 0 {
		_, err := s.db.Delete(ctx, key)
		return err
	}
	return s.db.PutWithTTL(ctx, key, fmt.Append(nil, rand.Int()), time.Hour)
}

// number parses the counter, which is empty before its first increment.
func (s *shop) number(text string) int64 {
	n, err := strconv.ParseInt("0"+text, 10, 64)
	if err != nil {
		s.t.Error(err)
	}
	return n
}

// mark writes a marker key. When follow reads that write from the change stream, it returns.
func (s *shop) mark(ctx context.Context) {
	if err := s.db.Put(ctx, "shop:mark", nil); err != nil {
		s.t.Fatal(err)
	}
}

// follow applies changes to the mirror up to the next mark, and returns the mark's position.
func (s *shop) follow(ctx context.Context, mirror map[string]string, after string) string {
	for change, err := range s.db.Changes(ctx, "changes", after) {
		if err != nil {
			s.t.Errorf("the change stream has ended: %v", err)
			break
		}
		value, old := string(change.Value), mirror[change.Key]
		if change.Key == "shop:counter" && s.number(value) != s.number(old)+1 {
			s.t.Errorf("the counter changes from %s to %s", old, value)
		}

		mirror[change.Key] = value
		if change.Event == "del" {
			delete(mirror, change.Key)
		}
		if change.Key == "shop:mark" {
			return change.Position
		}
		s.mirrored.Add(1)
	}
	return after
}

func (s *shop) readAll(ctx context.Context) map[string]string {
	all := map[string]string{}
	for item, err := range s.db.RangePrefix(ctx, "shop:") {
		if err != nil {
			s.t.Fatal(err)
		}
		all[item.Key] = string(item.Value)
	}
	return all
}

// awaitProgress waits until the locks, the counter and the mirror have all advanced.
func (s *shop) awaitProgress() {
	s.t.Helper()
	for name, n := range map[string]*atomic.Int64{"locks": &s.locked, "increments": &s.counted, "changes": &s.mirrored} {
		want := n.Load() + 10
		harness.Within(s.t, harness.WaitMax, "more "+name, func() error {
			if got := n.Load(); got < want {
				return fmt.Errorf("%d of %d", got, want)
			}
			return nil
		})
	}
}

// node returns the node to which the client is connected.
func (s *shop) node(c *harness.Cluster) *harness.Node {
	v, err := s.db.Do(s.t.Context(), "CONFIG", "GET", "port")
	if err != nil {
		s.t.Fatal(err)
	}
	hasPort := func(n *harness.Node) bool { return strings.HasSuffix(n.Addr(), ":"+v.Field("port").Str) }
	return c.Nodes[slices.IndexFunc(c.Nodes, hasPort)]
}

func dialGoClient(t *testing.T, addrs []string, opt client.Options) *client.Client {
	opt.Timeout = harness.WaitMax
	db, err := client.Dial(t.Context(), addrs, opt)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Close)
	return db
}

func TestGoClientKeepsApplicationCorrectThroughFaults(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	runShop(t, dialGoClient(t, c.Addrs(), client.Options{Once: true}), func(s *shop) {
		leader := c.Leader()
		leader.Kill()
		s.awaitProgress()
		leader.Start()
		c.WaitReady()

		paused := s.node(c)
		paused.Pause()
		s.awaitProgress()
		paused.Signal(syscall.SIGCONT)
		s.awaitProgress()
	})
}

func TestGoClientWorksAcrossShards(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 1)
	c.Add("--shard", "2")
	number, err := strconv.Atoi(movingDB)
	if err != nil {
		t.Fatal(err)
	}

	for _, once := range []bool{false, true} {
		db := dialGoClient(t, c.Addrs()[:1], client.Options{Once: once, DB: number})
		if _, err := db.Do(t.Context(), "FLUSHDB"); err != nil {
			t.Fatal(err)
		}
		runShop(t, db, func(s *shop) {
			for _, shard := range []int{2, 1, 2} {
				moveDB(t, c.Nodes[0], shard)
				s.awaitProgress()
			}
		})
		moveDB(t, c.Nodes[0], 1)
	}

	// Partitioned database 0 does not support change streams, but a range read must return the keys of all shards.
	do(t, c.Nodes[0], "FOXTAIL", "BALANCE", "CUT")
	waitMoved(t, c.Nodes[0])
	harness.Within(t, harness.WaitMax, "FOXTAIL MOVE SLOTS", func() error {
		_, err := harness.Ask(c.Nodes[0].Addr(), "FOXTAIL", "MOVE", "SLOTS", "0-4095", "TO", "2")
		return err
	})
	waitMoved(t, c.Nodes[0])

	s := &shop{t: t, db: dialGoClient(t, c.Addrs(), client.Options{Once: true})}
	want := map[string]string{}
	for i := range 100 {
		key := fmt.Sprint("shop:", i)
		lock, err := s.db.Lock(t.Context(), key, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		want[key] = fmt.Sprint(lock.Token())
	}
	if got := s.readAll(t.Context()); !maps.Equal(got, want) {
		t.Errorf("the range is %v, want %v", got, want)
	}
	for _, err := range s.db.Changes(t.Context(), "changes", "1-1") {
		if !errors.Is(err, client.ErrNoChangeStream) {
			t.Errorf("got %v, want a missing change stream", err)
		}
	}
}
