//go:build !linux

package reactor

// newPoller returns nil: other systems than Linux use the portable reactor.
func newPoller() (poller, error) { return nil, nil }

func writePair(socket, []byte, []byte) (n int, ok bool, err error) { return 0, false, nil }
