package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// A node that was killed must find its ports free when it starts again. So they are
// below 32768, where the ports of outgoing connections begin.
const (
	portMin = 20000
	portMax = 32000
)

// reserved keeps the sockets of Reserve from the garbage collector, which would close them.
var reserved struct {
	sync.Mutex
	sockets []net.PacketConn
}

// FreePort returns an unused port of 127.0.0.1, which it has reserved.
func FreePort() (port int, err error) {
	for range 1000 {
		port = portMin + rand.IntN(portMax-portMin)
		if err = Reserve(port); err == nil {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no free port: %w", err)
}

// Reserve claims an unused TCP port of 127.0.0.1 until this process ends. No other call of Reserve, in any process,
// can get the port, even while nothing listens on it. Reserve binds the UDP port of the same number as a lock.
func Reserve(port int) error {
	addr := fmt.Sprint("127.0.0.1:", port)
	claim, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return errors.Join(err, claim.Close())
	}
	reserved.Lock()
	defer reserved.Unlock()
	reserved.sockets = append(reserved.sockets, claim)
	return l.Close()
}
