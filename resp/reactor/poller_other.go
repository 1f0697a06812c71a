//go:build !linux

package reactor

// newPoller returns nil: other systems than Linux use the portable reactor.
func newPoller() (poller, error) { return nil, nil }

func writeParts(socket, *[3][]byte) (n int, ok bool, err error) { return 0, false, nil }
