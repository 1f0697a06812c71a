package network

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// Proxies are the links between nodes that dial each other through a proxy. The
// first frames of a connection (see cluster/link_handshake.go) say which node dials, so
// that each direction between two nodes can be broken by itself.
type Proxies struct {
	mu        sync.Mutex
	ports     []int // the nodes' cluster ports
	listeners []net.Listener
	announced map[int]int  // maps every proxy port used so far to its node
	refusing  map[int]bool // nodes whose proxy ports are closed
	links     map[way]Condition
	changed   chan struct{} // closed when links change
	conns     map[*conn]bool
	err       error // set if the node that dialled a connection could not be identified
}

// conn is one connection through a proxy: its ends are the dialler and the node.
type conn struct {
	ends  [2]net.Conn
	nodes [2]int // node numbers of the ends; the dialler's is -1 until it is identified
	head  []byte // bytes that the dialler has sent while it is unidentified
	done  chan struct{}
	once  sync.Once
}

const (
	pieceBytes = 32 << 10 // largest chunk that a proxy forwards; delay and loss apply per chunk
	resendTime = 200 * time.Millisecond
)

// NewProxies starts a proxy for each node that listens for its peers on one of
// these ports of 127.0.0.1. The nodes need not run yet.
func NewProxies(ports []int) (*Proxies, error) {
	n := &Proxies{
		ports: make([]int, len(ports)), listeners: make([]net.Listener, len(ports)), announced: map[int]int{},
		links: map[way]Condition{}, changed: make(chan struct{}), conns: map[*conn]bool{},
		refusing: map[int]bool{},
	}
	for i, port := range ports {
		if _, err := n.Move(i, port); err != nil {
			return nil, errors.Join(err, n.Close())
		}
	}
	return n, nil
}

// Port returns the port of a node's proxy, which the node's peers must dial.
func (n *Proxies) Port(node int) int { return portOf(n.listeners[node]) }

func portOf(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }

// Move starts a new proxy for a node that listens on another port now. It returns the port
// that the node has to announce.
func (n *Proxies) Move(node, port int) (int, error) {
	free, err := process.FreePort() // no ephemeral port, which a connection could take during Refuse
	if err != nil {
		return 0, err
	}
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", free))
	if err != nil {
		return 0, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if old := n.listeners[node]; old != nil {
		old.Close()
	}
	n.ports[node] = port
	n.listeners[node] = l
	n.announced[portOf(l)] = node
	go n.accept(node, l)
	return portOf(l), nil
}

// Set sets the condition of the directed link from one node to another.
func (n *Proxies) Set(from, to int, c Condition) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links[way{from, to}] = c
	n.wake()
}

// Heal makes all links good.
func (n *Proxies) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.links)
	n.wake()
}

// wake makes the goroutines that wait at a cut link check its condition again. REQUIRES: n.mu held.
func (n *Proxies) wake() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// Break closes the connections that one node has made to another.
func (n *Proxies) Break(from, to int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.nodes == [2]int{from, to} {
			c.close()
		}
	}
}

// Close ends the proxies and their connections. An error means that some dialler
// was not identified, so that cuts may have missed its connection.
func (n *Proxies) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.listeners {
		if l != nil {
			l.Close()
		}
	}
	for c := range n.conns {
		c.close()
	}
	return n.err
}

func (c *conn) close() {
	c.once.Do(func() {
		close(c.done)
		c.ends[0].Close()
		c.ends[1].Close()
	})
}

func (n *Proxies) accept(node int, l net.Listener) {
	for {
		dialler, err := l.Accept()
		if err != nil {
			return // it was closed
		}
		go n.serve(node, dialler)
	}
}

// serve connects an accepted connection to the node behind the proxy, and forwards both directions until they end. The
// dialler's node number is -1 until its handshake identifies it.
func (n *Proxies) serve(node int, dialler net.Conn) {
	n.mu.Lock()
	port := n.ports[node]
	n.mu.Unlock()
	target, err := net.DialTimeout("tcp", fmt.Sprintf("127.0.0.1:%d", port), 2*time.Second)
	if err != nil {
		dialler.Close()
		return
	}
	c := &conn{ends: [2]net.Conn{dialler, target}, nodes: [2]int{-1, node}, done: make(chan struct{})}
	n.mu.Lock()
	n.conns[c] = true
	n.mu.Unlock()
	var both sync.WaitGroup
	both.Go(func() { n.pump(c, 0) })
	both.Go(func() { n.pump(c, 1) })
	both.Wait()
	n.mu.Lock()
	delete(n.conns, c)
	n.mu.Unlock()
}

// pump forwards data from one end of the connection to the other. A cut or a delay holds back the closing of the
// connection just as it holds back data.
func (n *Proxies) pump(c *conn, from int) {
	defer c.close()
	b := make([]byte, pieceBytes)
	// End 1 is the proxy's own node. End 0 is the dialler, which must be identified from its first bytes.
	known := from == 1
	for {
		k, err := c.ends[from].Read(b)
		if !known {
			known = n.identify(c, b[:k])
		}
		if !n.pass(c, from) {
			return
		}
		if _, werr := c.ends[1-from].Write(b[:k]); werr != nil {
			n.pass(c, 1-from)
			return
		}
		if err != nil {
			return
		}
	}
}

// pass blocks until the link's cut or delay allows the next chunk to be forwarded. It returns false if the connection
// was closed meanwhile.
func (n *Proxies) pass(c *conn, from int) bool {
	delayed := false
	for {
		n.mu.Lock()
		link := n.links[way{c.nodes[from], c.nodes[1-from]}]
		changed := n.changed
		n.mu.Unlock()

		// A nil channel is never ready, so a cut link waits for a change, and a delayed link waits for its timer.
		var wait <-chan time.Time
		if !link.Cut {
			d := link.Delay
			if rand.Float64() < link.Lose {
				d += resendTime
			}
			if delayed || d == 0 {
				return true
			}
			delayed = true
			changed = nil
			wait = time.After(d)
		}

		select {
		case <-changed:
		case <-wait:
		case <-c.done:
			return false
		}
	}
}

// These constants describe the frames of the peer handshake. The layout, in bytes, is length 4 | checksum 4 | type 1 |
// version 1 | payload. The payload of an authType frame ends with the dialler's address as JSON.
const (
	framePrefix = 8
	frameHeader = 10
	authType    = 3
	authFixed   = 3*8 + 32 + 64 // bytes before the address: three numbers, a proof and a signature
	headMax     = 64 << 10
)

// identify looks for the dialler's announced port in its first frames. It returns
// false if it needs more of them.
func (n *Proxies) identify(c *conn, b []byte) (done bool) {
	n.mu.Lock()
	defer n.mu.Unlock()

	c.head = append(c.head, b...)
	from, err := -1, error(nil)
	for f := c.head; len(f) >= frameHeader && from < 0 && err == nil; {
		size := framePrefix + int(binary.LittleEndian.Uint32(f))
		if size > len(f) {
			break
		}
		if f[8] == authType && size >= frameHeader+authFixed {
			var addr struct {
				BusPort int `json:"bus_port"`
			}
			err = json.Unmarshal(f[frameHeader+authFixed:size], &addr)
			if i, ok := n.announced[addr.BusPort]; ok {
				from = i
			} else if err == nil {
				err = fmt.Errorf("port %d is no node's", addr.BusPort)
			}
		}
		f = f[size:]
	}

	if len(c.head) > headMax && from < 0 && err == nil {
		err = fmt.Errorf("no address in %d bytes", len(c.head))
	}
	if from < 0 && err == nil {
		return false
	}

	c.nodes[0] = from
	c.head = nil
	if err != nil {
		n.err = fmt.Errorf("network: who dials node %d? %w", c.nodes[1], err)
	}
	return true
}
