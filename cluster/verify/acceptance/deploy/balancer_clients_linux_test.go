//go:build integration

package deploy

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// library is a Redis client that knows only one address. do returns a reply as text, and reconnects after a broken
// connection.
type library interface {
	do(args ...string) (string, error)
	Close() error
}

var clientKinds = []struct {
	name string
	open func(addr string) library
}{
	{"go-redis", func(addr string) library { return goRedis{redis.NewClient(&redis.Options{Addr: addr})} }},
	{"a client without timeouts", func(addr string) library { return &plainClient{addr: addr} }},
}

type goRedis struct{ *redis.Client }

func (c goRedis) do(args ...string) (string, error) {
	words := make([]any, len(args))
	for i, arg := range args {
		words[i] = arg
	}
	reply, err := c.Do(context.Background(), words...).Result()
	return fmt.Sprint(reply), err
}

// plainClient is a minimal client that has no read timeout, and keeps its connection after an error reply.
type plainClient struct {
	addr string
	mu   sync.Mutex // guards conn against Close
	conn *process.Conn
}

func (c *plainClient) do(args ...string) (string, error) {
	if c.conn == nil {
		conn, err := process.Dial(c.addr)
		if err != nil {
			return "", err
		}
		conn.Timeout = time.Hour
		c.setConn(conn)
	}
	v, err := c.conn.Do(args...)
	if err != nil {
		c.conn.Close()
		c.setConn(nil)
		return "", err
	}
	if v.IsError() {
		return "", errors.New(v.Str)
	}
	return v.Str, nil
}

func (c *plainClient) setConn(conn *process.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conn = conn
}

func (c *plainClient) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil {
		return nil
	}
	return c.conn.Close()
}

// clients is a group of applications that each repeatedly write a new key and read it back, until stop is called.
type clients struct {
	all     []*application
	stopped chan struct{}
	running sync.WaitGroup
}

type application struct {
	library
	kind, name string

	mu       sync.Mutex
	servedAt time.Time // when a write and its read last succeeded
	outage   time.Duration
	acked    []string // the keys of acknowledged writes; each key's value equals its name
}

// startClients starts clients of each kind until every node has one, so that a fault at any node affects each kind.
func startClients(t *testing.T, b *balanced) *clients {
	c := &clients{stopped: make(chan struct{})}
	t.Cleanup(func() { c.stop(t) })
	for _, kind := range clientKinds {
		used := map[string]bool{}
		must(t, process.Until("a client at every node", func() error {
			a := &application{library: kind.open(b.addr), kind: kind.name, name: fmt.Sprint(t.Name(), len(c.all))}
			info, err := a.do("CLIENT", "INFO")
			if err != nil || used[nodeOf(info)] {
				return errors.Join(fmt.Errorf("only %v have one", used), err, a.Close())
			}
			used[nodeOf(info)], a.servedAt = true, time.Now()
			c.all = append(c.all, a)
			c.running.Go(func() { a.run(t, c.stopped) })
			if len(used) < b.nodesInUse() {
				return fmt.Errorf("only %v have one", used)
			}
			return nil
		}))
	}
	return c
}

func (a *application) run(t *testing.T, stopped <-chan struct{}) {
	for n := 0; ; n++ {
		select {
		case <-stopped:
			return
		case <-time.After(20 * time.Millisecond):
		}
		key := fmt.Sprint(a.name, ":", n)
		if _, err := a.do("SET", key, key); err != nil {
			continue
		}
		a.acked = append(a.acked, key)
		value, err := a.do("GET", key)
		if errors.Is(err, redis.Nil) || err == nil && value != key {
			t.Errorf("%s: the acknowledged write of %s is lost: GET replies %q", a.kind, key, value)
		}
		if err == nil {
			a.mu.Lock()
			a.outage, a.servedAt = max(a.outage, time.Since(a.servedAt)), time.Now()
			a.mu.Unlock()
		}
	}
}

// stop ends the clients. It returns the longest outage of each kind, including outages that have not ended.
func (c *clients) stop(t *testing.T) map[string]time.Duration {
	select {
	case <-c.stopped:
		return nil
	default:
		close(c.stopped)
	}
	outages := map[string]time.Duration{}
	for _, a := range c.all {
		a.mu.Lock()
		outages[a.kind] = max(outages[a.kind], a.outage, time.Since(a.servedAt))
		a.mu.Unlock()
	}
	for _, a := range c.all {
		if err := a.Close(); err != nil {
			t.Logf("closing %s: %v", a.kind, err)
		}
	}
	return outages
}

// verify checks that every node has every acknowledged write.
func (c *clients) verify(t *testing.T, nodes []*process.Node) {
	c.running.Wait()
	var keys []string
	for _, a := range c.all {
		if len(a.acked) == 0 {
			t.Fatalf("%s has no acknowledged write", a.kind)
		}
		keys = append(keys, a.acked...)
	}
	for _, n := range nodes {
		var lost []string
		must(t, n.WaitFor("MGET", func() error {
			v, err := process.Ask(n.Addr(), append([]string{"MGET"}, keys...)...)
			for i := 0; err == nil && i < len(keys); i++ {
				if v.Elems[i].Str != keys[i] {
					lost = append(lost, keys[i])
				}
			}
			return err
		}))
		if len(lost) > 0 {
			t.Errorf("%s lacks acknowledged writes: %s", n.Name, strings.Join(lost, " "))
		}
	}
}
