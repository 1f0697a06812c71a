package load

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// answering starts a server that counts requests by their first argument. For each request, the server calls stall and
// then sends reply.
func answering(t *testing.T, reply string, stall func()) (addr string, seen *counts) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	seen = &counts{by: map[string]int{}}
	var wg sync.WaitGroup
	t.Cleanup(func() { l.Close(); wg.Wait() })
	wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer c.Close()
				in := bufio.NewReader(c)
				for {
					cmd, err := client.ReadReply(in, 0) // a command is an array of bulk strings
					if err != nil {
						return
					}
					seen.add(cmd.Elems[0].Str)
					stall()
					if _, err := c.Write([]byte(reply)); err != nil {
						return
					}
				}
			})
		}
	})
	return l.Addr().String(), seen
}

type counts struct {
	mu sync.Mutex
	by map[string]int
}

func (c *counts) add(command string) {
	c.mu.Lock()
	c.by[command]++
	c.mu.Unlock()
}

func (c *counts) of(command string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.by[command]
}

func nothing() {}

func TestClosedLoopMakesTheRequestsItCounts(t *testing.T) {
	addr, seen := answering(t, "+OK\r\n", nothing)
	r, err := Closed{Addr: addr, Test: "set", Clients: 3, Pipeline: 4, Keys: 10, Size: 8, Requests: 1000, Threads: 2}.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got := seen.of("SET"); got != 1000 || r.Ops != 1000 || r.Latency.TotalCount() != 250 || r.PerSecond() <= 0 {
		t.Errorf("the server saw %d requests, the result has %d in %d pipelines", got, r.Ops, r.Latency.TotalCount())
	}
}

// The requests and the replies of one pipeline each exceed the socket buffers, so the client must read while it writes.
func TestClosedLoopWithLargePipelines(t *testing.T) {
	const size = 300_000
	addr, seen := answering(t, "*2\r\n$300000\r\n"+strings.Repeat("x", size)+"\r\n:1\r\n", nothing)
	r, err := Closed{Addr: addr, Test: "set", Clients: 3, Pipeline: 10, Keys: 10, Size: size, Requests: 100}.Run(t.Context())
	if err != nil || r.Ops != 100 || seen.of("SET") != 100 {
		t.Errorf("the server saw %d requests, the result has %d, %v", seen.of("SET"), r.Ops, err)
	}
}

func TestAServerThatClosesIsAnError(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			io.ReadFull(c, make([]byte, len("*2\r\n$3\r\nGET\r\n$16\r\nkey:000000000000\r\n")))
			c.Write([]byte("$-1\r\n$3\r\nx"))
			c.(*net.TCPConn).CloseWrite()
		}
	}()
	_, err = Closed{Addr: l.Addr().String(), Test: "get", Clients: 2, Pipeline: 2, Keys: 10, Requests: 1000}.Run(t.Context())
	if !errors.Is(err, io.EOF) || !strings.Contains(err.Error(), "1 replies are missing") {
		t.Errorf("got %v", err)
	}
}

func TestErrorRepliesFailAResult(t *testing.T) {
	addr, _ := answering(t, "-ERR no\r\n", nothing)
	for name, run := range map[string]func() error{
		"closed loop": func() error {
			_, err := Closed{Addr: addr, Test: "get", Clients: 1, Pipeline: 1, Keys: 10, Requests: 10}.Run(t.Context())
			return err
		},
		"open loop": func() error {
			_, err := Open{Addr: addr, Clients: 1, Rate: 1000, Command: Get(10), For: 10 * time.Millisecond}.Run(t.Context())
			return err
		},
		"one client": func() error {
			_, err := One(t.Context(), addr, Get(10), time.Millisecond)
			return err
		},
		"fill": func() error { return Fill(t.Context(), addr, 10, 8) },
	} {
		if reply := client.ReplyError(""); !errors.As(run(), &reply) || reply != "ERR no" {
			t.Errorf("%s: got %q", name, reply)
		}
	}
}

// The server stalls once for 200 ms, which delays 200 requests at a rate of 1,000 per second. A closed loop would
// record only one slow request, but an open loop must record all of them.
func TestOpenLoopAvoidsCoordinatedOmission(t *testing.T) {
	tier.Medium(t)
	var once sync.Once
	began := time.Now()
	addr, _ := answering(t, "+OK\r\n", func() {
		if time.Since(began) > 100*time.Millisecond {
			once.Do(func() { time.Sleep(200 * time.Millisecond) }) // the stall that is measured
		}
	})
	r, err := Open{Addr: addr, Clients: 1, Rate: 1000, Command: Get(10), For: 600 * time.Millisecond}.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if r.Ops != 600 || r.Latency.TotalCount() != 600 {
		t.Errorf("%d answers, %d recorded, want 600", r.Ops, r.Latency.TotalCount())
	}
	slow := int64(0)
	for _, bar := range r.Latency.Distribution() {
		if bar.From > (50 * time.Millisecond).Nanoseconds() {
			slow += bar.Count
		}
	}
	if slow < 120 {
		t.Errorf("%d requests waited longer than 50 ms, want about 150", slow)
	}
}

func TestOpenLoopStopsEarlyAndAwaitsItsReplies(t *testing.T) {
	addr, _ := answering(t, "+OK\r\n", nothing)
	stop := make(chan struct{})
	sent := 0
	get := func(buf []byte, rnd *rand.Rand) []byte {
		sent++
		if sent == 5 {
			close(stop)
		}
		return Get(10)(buf, rnd)
	}
	r, err := Open{Addr: addr, Clients: 2, Rate: 1000, Command: get, For: time.Second, Until: stop}.Run(t.Context())
	if err != nil || r.Ops != 5 || r.Latency.TotalCount() != 5 {
		t.Errorf("got %d replies and %v, want 5", r.Ops, err)
	}
}

func TestOpenLoopSenderHasItsOwnProcessor(t *testing.T) {
	addr, _ := answering(t, "+OK\r\n", func() {})
	before, during := runtime.GOMAXPROCS(0), 0
	get := func(buf []byte, rnd *rand.Rand) []byte {
		during = runtime.GOMAXPROCS(0)
		return Get(10)(buf, rnd)
	}
	_, err := Open{Addr: addr, Clients: 1, Rate: 1000, Command: get, For: time.Millisecond}.Run(t.Context())
	if after := runtime.GOMAXPROCS(0); err != nil || during != before+1 || after != before {
		t.Errorf("%d processors before, %d during and %d after the run; error: %v", before, during, after, err)
	}
}

func TestOneClientOnABlockingSocket(t *testing.T) {
	addr, seen := answering(t, "$1\r\nx\r\n", nothing)
	r, err := One(t.Context(), addr, Get(10), 30*time.Millisecond)
	if err != nil || r.Ops == 0 || int(r.Ops) != seen.of("GET") || r.Latency.TotalCount() != r.Ops {
		t.Errorf("got %d of %d answers, %v", r.Ops, seen.of("GET"), err)
	}
}

func TestAnInterruptedLoopEnds(t *testing.T) {
	addr, _ := answering(t, "+OK\r\n", func() { time.Sleep(time.Millisecond) })
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := (Closed{Addr: addr, Test: "get", Clients: 2, Pipeline: 1, Keys: 10, Requests: 1e9}).Run(ctx); err == nil {
		t.Error("closed loop: no error")
	}
}

func TestOrderIsAPermutation(t *testing.T) {
	for _, n := range []int{1, 2, 3, 1000, 4097} {
		order, seen, inPlace := Shuffled(n), make([]bool, n), 0
		for i := range n {
			k := order(i)
			if k >= n || seen[k] {
				t.Fatalf("n %d: %d is %d: out of range, or twice", n, i, k)
			}
			seen[k] = true
			if k == i {
				inPlace++
			}
		}
		if n > 100 && inPlace > n/10 {
			t.Errorf("n %d: %d are in their places", n, inPlace)
		}
	}
}

func TestRequestsAreWellFormed(t *testing.T) {
	rnd := newRand()
	for name, template := range tests {
		request := Test(name, 1000, 8)(nil, rnd)
		cmd, err := client.ReadReply(bufio.NewReader(bytes.NewReader(request)), 0)
		if err != nil || len(cmd.Elems) != len(strings.Fields(template)) || bytes.Contains(request, []byte("VALUE")) || bytes.Contains(request, []byte(number)) {
			t.Errorf("%s: %q, %v", name, request, err)
		}
	}
	for n, want := range map[int]string{0: "key:000000000000", 42: "key:000000000042", 999_999_999_999: "key:999999999999"} {
		got := string(NewRequest("GET", Key).Append(nil, func() int { return n }))
		if got != "*2\r\n$3\r\nGET\r\n$16\r\n"+want+"\r\n" {
			t.Errorf("key %d: got %q", n, got)
		}
	}
}

func TestRepliesAreSkippedWhole(t *testing.T) {
	whole := func(r io.Reader) io.Reader { return r }
	for _, pieces := range []func(io.Reader) io.Reader{whole, iotest.OneByteReader} {
		testSkip(t, pieces)
	}
}

func testSkip(t *testing.T, pieces func(io.Reader) io.Reader) {
	for _, in := range []string{"+OK\r\n", ":12\r\n", "$3\r\na\r\n\r\n", "$0\r\n\r\n", "$-1\r\n", "*-1\r\n", "*0\r\n", "*3\r\n$1\r\na\r\n*2\r\n+c\r\n*0\r\n:2\r\n"} {
		r := NewReader(pieces(strings.NewReader(in + "-ERR next\r\n")))
		if err := r.Skip(); err != nil {
			t.Errorf("%q: %v", in, err)
		}
		if err := r.Skip(); err != client.ReplyError("ERR next") {
			t.Errorf("after %q: %v", in, err)
		}
	}
	for _, bad := range []string{"", "+O", "\r\n", "?1\r\n", "$x\r\n", "$3\r\nab", "*2\r\n+a\r\n"} {
		if err := NewReader(pieces(strings.NewReader(bad))).Skip(); err == nil {
			t.Errorf("%q: no error", bad)
		}
	}
}

func TestBenchmarkOutputIsRead(t *testing.T) {
	const head = `"test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms","p95_latency_ms","p99_latency_ms","max_latency_ms"` + "\n"
	const row = `"SET key:__rand_int__ x","81300.81","0.3","0.1","0.3","0.4","0.5","1.0"` + "\n"
	if got, err := parseBenchmark([]byte(head + row)); got != 81300.81 || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range []string{"", head, head + `"SET","inf` + "\n", head + `"SET","0.00"` + "\n", "Error from server: NOSPACE\n" + head + row} {
		if got, err := parseBenchmark([]byte(bad)); err == nil {
			t.Errorf("%q: got %v", bad, got)
		}
	}
}

func TestEtcdMessage(t *testing.T) {
	m := Closed{Test: "set", Keys: 1, Size: 3}.etcdMessage(newRand())
	const want = "\x00\x00\x00\x00\x17\x0a\x10key:000000000000\x12\x03xxx"
	if string(m) != want {
		t.Errorf("got %q, want %q", m, want)
	}
}

func TestCacheStoresWhatIsMissing(t *testing.T) {
	addr, seen := answering(t, "$-1\r\n", nothing)
	use := Cache{Addrs: []string{addr}, Clients: 3, Pipeline: 4, Keys: 10, Size: 8, Requests: 1000}
	if hits, err := use.Run(t.Context()); err != nil || hits != 0 || seen.of("GET") != 1000 || seen.of("SET") != 1000 {
		t.Errorf("%v hits, %v; the server saw %d GET, %d SET", hits, err, seen.of("GET"), seen.of("SET"))
	}
	use.Addrs[0], seen = answering(t, "$2\r\nok\r\n", nothing)
	if hits, err := use.Run(t.Context()); err != nil || hits != 1 || seen.of("SET") != 0 {
		t.Errorf("all keys are there: %v hits, %v, %d SET", hits, err, seen.of("SET"))
	}
}
