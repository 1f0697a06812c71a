package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// migrationLoad is a group of clients that write at a fixed rate, without pipelining. A failed write is retried at the
// current primary.
type migrationLoad struct {
	pace    time.Duration // interval between the writes of one client
	servers atomic.Pointer[[]string]
	paused  sync.RWMutex // each client holds a read lock during a write; pause takes the write lock
	writers []*migrationWriter
	stop    func()
}

type migrationWriter struct {
	load *migrationLoad
	id   int

	mu      sync.Mutex
	last    time.Time // time of the latest acknowledged write
	longest time.Duration
	values  map[string]string // last acknowledged value of each key that only this client writes
	written int
}

const (
	migrationWriters = 20
	migrationKeys    = 5000 // number of private keys per client
)

func startMigrationLoad(ctx context.Context, addr string, writesPerSecond int) *migrationLoad {
	l := &migrationLoad{pace: migrationWriters * time.Second / time.Duration(writesPerSecond)}
	var wg sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	l.servers.Store(&[]string{addr})
	for i := range migrationWriters {
		w := &migrationWriter{load: l, id: i, last: time.Now(), values: map[string]string{}}
		l.writers = append(l.writers, w)
		wg.Go(func() { w.run(ctx) })
	}
	l.stop = func() {
		cancel()
		wg.Wait()
	}
	return l
}

// use directs the clients' future writes to the given servers.
func (l *migrationLoad) use(servers ...*server.Server) {
	var addrs []string
	for _, s := range servers {
		addrs = append(addrs, s.Addr)
	}
	l.servers.Store(&addrs)
}

func (l *migrationLoad) atCluster() bool { return len(*l.servers.Load()) > 1 }

// pause waits for the replies of all clients, and keeps them from writing until resume is called.
func (l *migrationLoad) pause() (resume func()) {
	l.paused.Lock()
	return l.paused.Unlock
}

// begin starts a new outage measurement by resetting each client's longest wait.
func (l *migrationLoad) begin() {
	for _, w := range l.writers {
		w.mu.Lock()
		w.last, w.longest = time.Now(), 0
		w.mu.Unlock()
	}
}

// longest waits until every client has had another write acknowledged. It returns the longest interval without an
// acknowledgement that any client has seen since the call of begin.
func (l *migrationLoad) longest(ctx context.Context) (longest time.Duration, err error) {
	now := time.Now()
	for _, w := range l.writers {
		for {
			w.mu.Lock()
			last, gap := w.last, w.longest
			w.mu.Unlock()
			if last.After(now) {
				longest = max(longest, gap)
				break
			}
			select {
			case <-ctx.Done():
				return 0, ctx.Err()
			case <-time.After(l.pace):
			}
		}
	}
	return longest, nil
}

// idleSince returns the time since which the longest-waiting client has had no write acknowledged.
// REQUIRES: the clients are paused.
func (l *migrationLoad) idleSince() time.Time {
	return slices.MinFunc(l.writers, func(a, b *migrationWriter) int { return a.last.Compare(b.last) }).last
}

// acknowledged returns the number of acknowledged writes. REQUIRES: the clients are paused.
func (l *migrationLoad) acknowledged() (writes int) {
	for _, w := range l.writers {
		writes += w.written
	}
	return writes
}

// run sends paced writes until ctx ends, and retries each write at the next server until one acknowledges it.
func (w *migrationWriter) run(ctx context.Context) {
	pace := time.NewTicker(w.load.pace)
	defer pace.Stop()
	rnd := rand.New(rand.NewPCG(1, uint64(w.id)))
	var conn net.Conn
	var replies load.Reader
	addr := ""
	for seq := 0; ctx.Err() == nil; seq++ {
		key, value := fmt.Sprintf("own:%d:%d", w.id, rnd.IntN(migrationKeys)), strconv.Itoa(seq)
		request := client.AppendCommand(nil, "SET", key, value)
		if seq%2 == 0 {
			// Every second write goes to a shared key. The empty key tells write not to record an expected value.
			key, request = "", sharedWrite(rnd, value)
		}

		for try := 0; ctx.Err() == nil; try++ {
			w.load.paused.RLock()
			servers := *w.load.servers.Load()
			want := servers[(w.id+try)%len(servers)]
			maySwitch := try > 0 || len(servers) == 1
			if conn == nil || maySwitch && want != addr {
				if conn != nil {
					conn.Close()
				}
				addr = want
				conn, _ = net.DialTimeout("tcp", addr, time.Second) // it is tried again
				replies = load.NewReader(conn)
			}

			err := net.ErrClosed
			if conn != nil {
				err = w.write(conn, replies, request, key, value)
			}
			w.load.paused.RUnlock()
			if err == nil {
				break
			}

			if _, isRefused := errors.AsType[client.ReplyError](err); !isRefused && conn != nil {
				conn.Close()
				conn = nil
			}
			time.Sleep(w.load.pace / 2)
		}
		<-pace.C
	}

	if conn != nil {
		conn.Close()
	}
}

// write sends a request, and returns nil if the server has acknowledged it. On success it records the time, and the
// key's expected value unless key is empty.
func (w *migrationWriter) write(conn net.Conn, replies load.Reader, request []byte, key, value string) error {
	if err := conn.SetDeadline(time.Now().Add(replyTimeout)); err != nil {
		return err
	}
	if _, err := conn.Write(request); err != nil {
		return err
	}
	if err := replies.Skip(); err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.last, w.longest = now, max(w.longest, now.Sub(w.last))
	w.written++
	if key != "" {
		w.values[key] = value
	}
	return nil
}

// sharedWrite returns a random encoded write to one of the keys that all clients share.
func sharedWrite(rnd *rand.Rand, value string) []byte {
	n := rnd.IntN(100_000)
	key := strconv.Itoa(n / 10 * 10)
	command := [][]string{
		{"HINCRBY", "h" + key, "age", "1"},
		{"RPUSH", "l" + strconv.Itoa(n/10*10+1), value}, {"LPOP", "l" + strconv.Itoa(n/10*10+1)},
		{"SADD", "t" + strconv.Itoa(n/10*10+2), value}, {"SPOP", "t" + strconv.Itoa(n/10*10+2)},
		{"ZINCRBY", "z" + strconv.Itoa(n/10*10+3), "0.5", "a"},
		{"SET", "s" + strconv.Itoa(n/10*10+5), value, "EX", "100000"}, {"INCR", "n" + key}, {"DEL", "n" + key},
		{"XADD", "x" + key, "MAXLEN", "10", "*", "f", value},
	}[rnd.IntN(10)]
	return client.AppendCommand(nil, command...)
}

// check reads every client's private keys from the current primary. It returns the number of keys that lack their last
// acknowledged value. REQUIRES: the clients are paused.
func (l *migrationLoad) check(ctx context.Context) (lost int, err error) {
	addr := (*l.servers.Load())[0]
	for _, w := range l.writers {
		keys := slices.Collect(maps.Keys(w.values))
		if len(keys) == 0 {
			continue
		}
		request := append([]string{"MGET"}, keys...)
		got, err := client.Ask(ctx, addr, nil, request)
		for err != nil && ctx.Err() == nil { // there may be no leader for a moment
			got, err = client.Ask(ctx, addr, nil, request)
		}
		if err != nil {
			return lost, err
		}
		for i, key := range keys {
			if got.Elems[i].Str != w.values[key] {
				lost++
			}
		}
	}
	return lost, nil
}
