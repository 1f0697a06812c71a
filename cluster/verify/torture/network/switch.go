package network

import (
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	queueTime  = 200 * time.Millisecond // a rate-limited link drops packets that would wait longer
	delayedMax = 16 << 10               // limit on delayed packets; further packets are dropped
	packetMax  = 64 << 10
)

// Switch forwards IP packets between endpoints, and injects packet faults. The nodes are endpoints 0 to n-1, and all
// clients share endpoint n.
type Switch struct {
	system  // the nodes' network namespaces
	subnet  [3]byte
	devices []io.ReadWriteCloser // each read and each write is one packet
	readers sync.WaitGroup

	mu      sync.Mutex
	rng     *rand.Rand
	links   map[way]Condition
	free    map[way]time.Time // when each rate-limited link can take its next packet
	breaks  map[way]int       // number of Break calls for each link
	broken  map[flow]int      // for each TCP flow, the last Break call that was handled
	delayed []delayedPacket   // packets in transit, sorted by due time
	timer   *time.Timer       // fires when the first delayed packet is due
}

type delayedPacket struct {
	due  time.Time
	to   int
	data []byte
}

// Supported returns nil if this process can make a Switch, else the reason why not.
func Supported() error {
	n, err := NewSwitch(1, 0)
	if err != nil {
		return err
	}
	return n.Close()
}

// start forwards packets between devices until Close.
func start(subnet [3]byte, devices []io.ReadWriteCloser, seed uint64) *Switch {
	n := &Switch{
		subnet: subnet, devices: devices, rng: rand.New(rand.NewPCG(seed, 0)),
		links: map[way]Condition{}, free: map[way]time.Time{}, breaks: map[way]int{}, broken: map[flow]int{},
	}
	n.timer = time.AfterFunc(time.Hour, n.deliver)
	for i := range devices {
		n.readers.Go(func() { n.read(i) })
	}
	return n
}

// Clients returns the number of the endpoint that all clients share.
func (n *Switch) Clients() int { return len(n.devices) - 1 }

// Set sets the condition of the directed link from one endpoint to another.
func (n *Switch) Set(from, to int, c Condition) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links[way{from, to}] = c
}

// Move has nothing to do: nodes dial each other directly, at any port.
func (n *Switch) Move(_, port int) (int, error) { return port, nil }

// SetAll sets the condition of all links to and from an endpoint.
func (n *Switch) SetAll(end int, c Condition) {
	for other := range n.devices {
		n.Set(end, other, c)
		n.Set(other, end, c)
	}
}

// Heal makes all links good. Packets that are delayed already still come late.
func (n *Switch) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.links)
	clear(n.free)
}

// Break turns the next packet of each TCP connection from one end to another into a
// reset. The sender does not notice.
func (n *Switch) Break(from, to int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.breaks[way{from, to}]++
}

// Close removes the devices and ends the processes that Start has started. The
// error is always nil.
func (n *Switch) Close() error {
	n.timer.Stop()
	for _, d := range n.devices {
		d.Close()
	}
	n.readers.Wait()
	n.close()
	return nil
}

func (n *Switch) read(from int) {
	b := make([]byte, packetMax)
	for {
		k, err := n.devices[from].Read(b)
		if err != nil {
			return // it was closed
		}
		if to := n.target(b[:k]); to >= 0 && to != from {
			n.forward(way{from, to}, b[:k])
		}
	}
}

// forward drops, corrupts, delays, duplicates or delivers a packet, according to the link's condition. It may modify
// p.
func (n *Switch) forward(w way, p []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.links[w]
	if c.Cut || n.chance(c.Lose) {
		return
	}
	n.reset(w, p)
	if n.chance(c.Corrupt) {
		p[n.rng.IntN(len(p))] ^= 1 << n.rng.IntN(8)
	}
	if c.Rate > 0 {
		// A rate-limited link is busy until n.free[w], and drops packets when its queue is too long.
		wait := max(0, time.Until(n.free[w]))
		if wait > queueTime {
			return
		}
		wait += time.Duration(len(p)) * time.Second / time.Duration(c.Rate)
		n.free[w] = time.Now().Add(wait)
		c.Delay += wait
	}
	n.send(w.to, c, p)
	if n.chance(c.Double) {
		n.send(w.to, c, p)
	}
}

func (n *Switch) chance(p float64) bool { return p > 0 && n.rng.Float64() < p }

// send delivers a packet to an endpoint after the condition's delay and jitter. REQUIRES: n.mu held.
func (n *Switch) send(to int, c Condition, p []byte) {
	if c.Jitter > 0 {
		c.Delay += time.Duration(n.rng.Int64N(int64(c.Jitter)))
	}
	if c.Delay == 0 {
		n.write(to, p)
		return
	}
	if len(n.delayed) >= delayedMax {
		return
	}
	due := time.Now().Add(c.Delay)
	at := len(n.delayed)
	for at > 0 && n.delayed[at-1].due.After(due) {
		at--
	}
	n.delayed = slices.Insert(n.delayed, at, delayedPacket{due, to, slices.Clone(p)})
	if at == 0 {
		n.timer.Reset(c.Delay)
	}
}

// write hands a packet to an end. If that fails, for example because Close has
// closed the device, the packet is lost.
func (n *Switch) write(to int, p []byte) { _, _ = n.devices[to].Write(p) }

// deliver hands over the delayed packets that are due.
func (n *Switch) deliver() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for len(n.delayed) > 0 {
		p := n.delayed[0]
		if wait := time.Until(p.due); wait > 0 {
			n.timer.Reset(wait)
			return
		}
		n.write(p.to, p.data)
		n.delayed = n.delayed[1:]
	}
}
