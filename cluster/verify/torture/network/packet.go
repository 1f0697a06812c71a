package network

import "encoding/binary"

// These are sizes, field offsets and field values of the IPv4 header (RFC 791) and the TCP header (RFC 9293).
const (
	ipMin    = 20
	ipProto  = 9
	ipSource = 12
	ipTarget = 16
	tcpMin   = 20
	protoTCP = 6

	flagSYN = 1 << 1
	flagRST = 1 << 2
	flagACK = 1 << 4
)

// flow is one direction of a TCP connection.
type flow struct {
	way
	source, target uint16 // ports
}

// target returns the number of the endpoint to which a packet is addressed, or -1 if there is none.
func (n *Switch) target(p []byte) int {
	isIPv4 := len(p) >= ipMin && p[0]>>4 == 4
	if !isIPv4 {
		return -1
	}

	subnet := [3]byte(p[ipTarget:])
	host := int(p[ipTarget+3])
	if subnet != n.subnet || host > len(n.devices) {
		return -1
	}
	return host - 1
}

// tcp returns the TCP segment in a packet, or nil.
func tcp(p []byte) []byte {
	head := int(p[0]&15) * 4
	if p[ipProto] != protoTCP || head < ipMin || len(p) < head+tcpMin {
		return nil
	}
	return p[head:]
}

// reset turns a packet into a reset of its connection if Break asks for one.
// REQUIRES: n.mu held.
func (n *Switch) reset(w way, p []byte) {
	breaks := n.breaks[w]
	t := tcp(p)
	if breaks == 0 || t == nil {
		return
	}

	// A TCP header has the two ports at offsets 0 and 2, the flags at 13, and the checksum at 16.
	f := flow{w, binary.BigEndian.Uint16(t), binary.BigEndian.Uint16(t[2:])}
	// Each call of Break resets a connection only once.
	if n.broken[f] == breaks {
		return
	}
	n.broken[f] = breaks
	if t[13]&flagSYN != 0 {
		return // the connection began after the break
	}

	// The segment keeps its length, and its data is cleared: a reset may carry text for humans.
	t[13] = flagRST | t[13]&flagACK
	clear(t[tcpMin:])
	t[16], t[17] = 0, 0
	// The checksum also covers a pseudo-header of the protocol, the length and both IP addresses.
	sum := uint32(protoTCP) + uint32(len(t)) + add(p[ipSource:ipTarget+4])
	binary.BigEndian.PutUint16(t[16:], fold(sum+add(t)))
}

// add sums words for a checksum (RFC 1071).
func add(b []byte) (sum uint32) {
	for ; len(b) > 1; b = b[2:] {
		sum += uint32(binary.BigEndian.Uint16(b))
	}
	if len(b) > 0 {
		sum += uint32(b[0]) << 8
	}
	return sum
}

func fold(sum uint32) uint16 {
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
