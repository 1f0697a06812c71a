package network

import (
	"fmt"
	"net"
)

// healNode removes the conditions of all links of a node, and reports whether any link was bad.
func healNode(links map[way]Condition, node int) (wasBad bool) {
	for w, c := range links {
		if w.from == node || w.to == node {
			wasBad = wasBad || w.from != w.to && c != Condition{}
			delete(links, w)
		}
	}
	return wasBad
}

// HealNode makes all links of a node good, and reports whether any was bad.
func (n *Proxies) HealNode(node int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	defer n.wake()
	return healNode(n.links, node)
}

// HealNode makes all links of a node good, and reports whether any was bad.
func (n *Switch) HealNode(node int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return healNode(n.links, node)
}

// Refuse closes the port of a node's proxy until Accept, so that peers see a stopped node as they would without a
// proxy. Otherwise their connections are accepted and then closed.
func (n *Proxies) Refuse(node int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refusing[node] = true
	n.listeners[node].Close()
}

// Accept reopens the port of a node's proxy after Refuse has closed it.
func (n *Proxies) Accept(node int) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.refusing[node] {
		return nil
	}
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", portOf(n.listeners[node])))
	if err != nil {
		return err
	}
	n.listeners[node] = l
	n.refusing[node] = false
	go n.accept(node, l)
	return nil
}

// Refuse does nothing, because the namespace of a stopped node refuses connections by itself.
func (n *Switch) Refuse(int) {}

// Accept does nothing, because a Switch never closes a node's port.
func (n *Switch) Accept(int) error { return nil }
