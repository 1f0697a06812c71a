package hostnames

import (
	"cmp"
	"context"
	"net"
	"time"
)

// Fallback says when a dial may use the last known addresses of its host.
type Fallback int

const (
	// never leaves the lookup to package net. It applies to the connections of applications.
	never Fallback = iota
	// WithoutAnswer applies while the lookup is slow, or the name servers fail.
	WithoutAnswer
	// WithoutAddress also applies if a name server denies the name, as a public server does that stands in for an
	// internal one. The caller must authenticate the host.
	WithoutAddress
)

type fallbackKey struct{}

// Allow returns a context with which Dial uses the fallback. The context carries the choice through package client,
// whose functions applications call too.
func Allow(ctx context.Context, fallback Fallback) context.Context {
	return context.WithValue(ctx, fallbackKey{}, fallback)
}

// dialFunc is the type of net.Dialer.DialContext.
type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// Dial is like dialer.DialContext, with the fallback that ctx allows.
func Dial(ctx context.Context, dialer *net.Dialer, network, addr string) (net.Conn, error) {
	if dialer.Timeout != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, dialer.Timeout)
		defer cancel()
	}
	return dialThrough(ctx, shared, dialer.DialContext, network, addr)
}

// dialThrough connects to addr. If ctx allows a Fallback, the host is resolved through the cache of known addresses.
func dialThrough(ctx context.Context, names *cache, dial dialFunc, network, addr string) (net.Conn, error) {
	fallback, _ := ctx.Value(fallbackKey{}).(Fallback)
	host, port, isNamed := split(addr)
	if fallback == never || network != "tcp" || !isNamed {
		return dial(ctx, network, addr)
	}

	known, err := names.resolve(ctx, host)
	if err != nil {
		return nil, asDialError(err)
	}
	// If a name server has denied the name, only WithoutAddress permits dialing the last known addresses.
	if known.disowned != nil && fallback != WithoutAddress {
		return nil, asDialError(known.disowned)
	}

	conn, err := dialAny(ctx, dial, known.ips, port)
	if err != nil {
		return nil, cmp.Or(asDialError(known.disowned), err)
	}
	return conn, nil
}

// asDialError wraps the error of a lookup as package net does. It returns nil for nil.
func asDialError(err error) error {
	if err == nil {
		return nil
	}
	return &net.OpError{Op: "dial", Net: "tcp", Err: err}
}

// headStartMax is how long an address may be silent before the next one is tried too. Package net gives IPv6 the same
// lead over IPv4.
const headStartMax = 300 * time.Millisecond

// dialAny tries the addresses in their order, and returns the first connection that succeeds. If all addresses fail,
// dialAny returns the error of the first, as package net does.
//
// REQUIRES: ips is not empty.
func dialAny(ctx context.Context, dial dialFunc, ips []string, port string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	returned := make(chan struct{})
	defer close(returned)

	errs := make([]error, len(ips))
	results := make(chan net.Conn) // nil for a failure
	try := func(i int) {
		conn, err := dial(ctx, "tcp", net.JoinHostPort(ips[i], port))
		errs[i] = err
		select {
		case results <- conn:
		case <-returned:
			if err == nil {
				conn.Close()
			}
		}
	}

	headStart := headStartMax
	if deadline, isLimited := ctx.Deadline(); isLimited {
		headStart = min(headStart, time.Until(deadline)/time.Duration(len(ips)))
	}

	// Attempts overlap: the next one starts when an attempt fails, or when the latest one has had its head start.
	for started, failed := 0, 0; failed < len(ips); {
		var next <-chan time.Time
		if started < len(ips) {
			go try(started)
			started++
			next = time.After(headStart)
		}

		select {
		case conn := <-results:
			if conn != nil {
				return conn, nil
			}
			failed++
		case <-next:
		}
	}
	return nil, errs[0]
}
