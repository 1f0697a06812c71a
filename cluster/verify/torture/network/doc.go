// Package network breaks the links between the nodes of a cluster on one
// machine, in two ways.
//
// Proxies need no privileges. A TCP proxy sits in front of each node's cluster port, and the node announces the
// proxy's port. Proxies act on byte streams: data that a cut holds back arrives after the cut ends, unless the
// connection breaks first.
//
//	links, err := network.NewProxies(ports)      // of the nodes' cluster ports
//	links.Set(0, 2, network.Condition{Cut: true}) // nothing from node 0 reaches node 2
//	links.Heal()
//
// A Switch (Linux, root) puts each node into its own network namespace and acts on IP packets, including packets
// between nodes and clients. This exercises TCP itself: retransmission backoff, resets and half-open connections.
//
//	links, err := network.NewSwitch(3, seed)
//	err = links.Start(0, cmd)                     // a process that sees links.Addr(0) and nothing else
//	links.Set(links.Clients(), 0, network.Condition{Lose: 0.1})
//
// Each namespace has one TUN device, and so has this process' own namespace; this
// process forwards packets between them. It needs /dev/net/tun, but neither netem
// nor a firewall, and a seed decides which packets are hit. Devices, namespaces and
// nodes disappear with this process, however it ends.
//
// All methods are safe for concurrent use. Proxies run one goroutine per node and
// two per connection, a Switch one per device.
package network

import "time"

// Condition describes the faults of one direction of a link. The zero value is a healthy link. Proxies support only
// Cut, Delay and Lose.
type Condition struct {
	Cut    bool
	Delay  time.Duration
	Jitter time.Duration // upper bound of a random extra delay, which reorders packets
	Rate   int           // bytes per second, 0: no limit; packets that would wait longer than queueTime are lost

	// Lose, Double and Corrupt are the probabilities that a packet is dropped, is duplicated, or has a bit flipped,
	// which a checksum detects. With Proxies, Lose only delays data, as TCP's retransmission would.
	Lose, Double, Corrupt float64
}

// way identifies a directed link by the numbers of its two endpoints.
type way struct{ from, to int }
