package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	blobBytes      = 50_000_000
	valueOffsets   = 1 << 20
	collectionSize = 100
	datasetWriters = 4
)

var errDataLost = errors.New("an acknowledged write is lost")

// dataset is the mixed data of the lifecycle benchmark, with the expected value of every item.
type dataset struct {
	bytes int
	pool  string // random bytes, of which every value is a substring
	parts []*part

	blobs       *part
	filler      *part   // grows until the node holds the wanted amount of data
	overwritten []*part // the parts that a writer updates in each round, in order
	rounds      [datasetWriters]int64
	rate        int64        // bytes per second of all writers together; 0 for no limit
	written     atomic.Int64 // bytes of acknowledged overwrites
}

// part is a group of items in the data set that have the same type and size. An item is a key or a collection element.
type part struct {
	size     int
	versions []int // how often each item was overwritten
	write    func(i int, value string) []string
	// read returns the command that checks item i. A correct reply ends with the value, or is the integer 1.
	read func(i int, value string) []string
}

func stringPart(prefix string, bytes, size int) *part {
	return &part{size, make([]int, bytes/size),
		func(i int, value string) []string { return []string{"SET", prefix + strconv.Itoa(i), value} },
		func(i int, _ string) []string { return []string{"GET", prefix + strconv.Itoa(i)} }}
}

// collectionParts returns lists, sets, sorted sets and streams, each type with the given number of bytes.
func collectionParts(bytes int) []*part {
	const size = 200
	key := func(prefix string, i int) string { return prefix + strconv.Itoa(i/collectionSize) }
	at := func(i int) string { return strconv.Itoa(i % collectionSize) }
	// Each part has the size of an item, the items' versions, and the commands that write and read item i.
	return []*part{
		{size, make([]int, bytes/size),
			func(i int, v string) []string { return []string{"RPUSH", key("list:", i), v} },
			func(i int, _ string) []string { return []string{"LINDEX", key("list:", i), at(i)} }},
		{size, make([]int, bytes/size),
			func(i int, v string) []string { return []string{"SADD", key("set:", i), v} },
			func(i int, v string) []string { return []string{"SISMEMBER", key("set:", i), v} }},
		{size, make([]int, bytes/size),
			func(i int, v string) []string { return []string{"ZADD", key("zset:", i), at(i), v} },
			func(i int, _ string) []string { return []string{"ZRANGE", key("zset:", i), at(i), at(i)} }},
		{size, make([]int, bytes/size),
			func(i int, v string) []string { return []string{"XADD", key("stream:", i), "1-" + at(i), "f", v} },
			func(i int, _ string) []string {
				return []string{"XRANGE", key("stream:", i), "1-" + at(i), "1-" + at(i)}
			}},
	}
}

func newDataset(bytes int) *dataset {
	pool := make([]byte, blobBytes+valueOffsets)
	rand.NewChaCha8([32]byte{}).Read(pool) // never fails
	hash := &part{1000, make([]int, bytes/5/1000),
		func(i int, v string) []string { return []string{"HSET", "hash", strconv.Itoa(i), v} },
		func(i int, _ string) []string { return []string{"HGET", "hash", strconv.Itoa(i)} }}
	large, filler := stringPart("large:", bytes/10, 100_000), stringPart("medium:", 0, 1000)
	d := &dataset{bytes: bytes, pool: string(pool), filler: filler}
	d.overwritten = []*part{large, filler, hash, filler, hash}
	d.blobs = stringPart("blob:", max(2*blobBytes, bytes/4), blobBytes)
	d.parts = []*part{d.blobs, hash, large, stringPart("small:", bytes/100, 64)}
	d.parts = append(append(d.parts, collectionParts(bytes/100)...), filler)
	return d
}

func (d *dataset) value(p *part, i int) string {
	offset := (i*7919 + p.versions[i]*104729) % valueOffsets
	return d.pool[offset : offset+p.size]
}

// load writes the data set to node, and then adds filler strings until the memory that counts against maxmemory is
// close to d.bytes.
func (d *dataset) load(ctx context.Context, node *server.Server) error {
	send := func(p *part, from int) error {
		return load.Each(ctx, node.Addr, len(p.versions)-from, func(buf []byte, i int) []byte {
			return client.AppendCommand(buf, p.write(from+i, d.value(p, from+i))...)
		})
	}
	for _, p := range d.parts {
		if err := send(p, 0); err != nil {
			return err
		}
	}

	for {
		used, err := countedMemory(ctx, node)
		if err != nil {
			return err
		}
		have, missing := len(d.filler.versions), (d.bytes-int(used))/d.filler.size
		// Every writer overwrites items of its own, so the filler needs at least one item per writer.
		if missing < 100 && have < datasetWriters {
			return fmt.Errorf("the node counts %d bytes before the data set of %d bytes is complete", used, d.bytes)
		}
		if missing < 100 {
			return nil
		}

		// An item takes more memory than its value, so adding all missing items at once would overshoot.
		d.filler.versions = append(d.filler.versions, make([]int, missing/2)...)
		if err := send(d.filler, have); err != nil {
			return err
		}
	}
}

// startWriters overwrites items until stop is called. A writer that fails calls fail. Every write is sent with ONCE,
// so its outcome is known after a failover too, and the expected values are exact.
func (d *dataset) startWriters(ctx context.Context, addrs []string, fail func(error)) (stop func()) {
	var wg sync.WaitGroup
	var stopped atomic.Bool
	began, before := time.Now(), d.written.Load()
	for writer := range datasetWriters {
		wg.Go(func() {
			c, err := client.Dial(ctx, addrs, client.Options{Once: true})
			if err == nil {
				defer c.Close()
			}
			for err == nil && !stopped.Load() {
				err = d.writeRound(ctx, c, writer)
				if err == nil && d.rate > 0 {
					due := time.Duration((d.written.Load()-before)*1000/d.rate) * time.Millisecond
					err = pause(ctx, due-time.Since(began))
				}
			}
			if err != nil {
				fail(fmt.Errorf("writer %d: %w", writer, err))
			}
		})
	}
	return func() { stopped.Store(true); wg.Wait() }
}

func counterKey(writer int) string { return "rounds:" + strconv.Itoa(writer) }

// writeRound overwrites some items that belong to one writer, and increments the writer's counter key. The counter
// reveals lost log entries even if later rounds overwrite the same items.
func (d *dataset) writeRound(ctx context.Context, c *client.Client, writer int) error {
	for _, p := range d.overwritten {
		i := rand.IntN(len(p.versions)/datasetWriters)*datasetWriters + writer
		if err := d.overwrite(ctx, c, p, i); err != nil {
			return err
		}
	}
	d.rounds[writer]++
	v, err := c.Do(ctx, "INCR", counterKey(writer))
	if err == nil && v.Int != d.rounds[writer] {
		err = fmt.Errorf("%w, or repeated: INCR returned %d instead of %d", errDataLost, v.Int, d.rounds[writer])
	}
	return err
}

// overwrite writes the next version of item i of p, and updates the item's expected value.
func (d *dataset) overwrite(ctx context.Context, c *client.Client, p *part, i int) error {
	p.versions[i]++
	var args []any
	for _, word := range p.write(i, d.value(p, i)) {
		args = append(args, word)
	}
	if _, err := c.Do(ctx, args...); err != nil {
		return err
	}
	d.written.Add(int64(p.size))
	return nil
}

// verify reads every item from a node, and compares the item with the last acknowledged write. No writer may run.
func (d *dataset) verify(ctx context.Context, addr string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	replies := bufio.NewReaderSize(conn, 256<<10)
	for _, p := range d.parts {
		batch := max(1, min(200, 1_000_000/p.size))
		for from := 0; from < len(p.versions); from += batch {
			if err := d.verifyItems(conn, replies, p, from, min(from+batch, len(p.versions))); err != nil {
				return err
			}
		}
	}

	for writer, want := range d.rounds {
		v, err := client.Ask(ctx, addr, nil, []string{"GET", counterKey(writer)})
		if err != nil {
			return err
		}
		// A writer that has completed no round has no counter key.
		if v.Str != strconv.FormatInt(want, 10) && (want > 0 || !v.Null) {
			return fmt.Errorf("%w: %s is %q instead of %d", errDataLost, counterKey(writer), v.Str, want)
		}
	}
	return nil
}

// verifyItems checks the items of p in the range [from, to) with one pipeline.
func (d *dataset) verifyItems(conn net.Conn, replies *bufio.Reader, p *part, from, to int) error {
	var requests []byte
	for i := from; i < to; i++ {
		requests = client.AppendCommand(requests, p.read(i, d.value(p, i))...)
	}
	if _, err := conn.Write(requests); err != nil {
		return err
	}

	for i := from; i < to; i++ {
		v, err := client.ReadReply(replies, 0)
		if err != nil {
			return err
		}

		// A correct reply ends with the value, at any depth of nesting, or is the integer 1 of SISMEMBER.
		for len(v.Elems) > 0 {
			v = v.Elems[len(v.Elems)-1]
		}
		switch want := d.value(p, i); {
		case v.IsError():
			return fmt.Errorf("%.20q: %w", p.read(i, want), client.ReplyError(v.Str))
		case v.Str != want && v.Int != 1:
			return fmt.Errorf("%w: %.20q does not return version %d", errDataLost, p.read(i, want), p.versions[i])
		}
	}
	return nil
}
