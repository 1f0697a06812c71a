package reactor

import (
	"bytes"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// listenTLS listens with a self-signed certificate, which the clients of these tests do not verify.
func listenTLS(t *testing.T, r *Reactor) *Listener {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secure := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	l, err := r.ListenTLS("tcp", "127.0.0.1:0", secure)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// eachTLS runs a test on every kind of reactor, with TLS 1.2 and 1.3. The test gets the matching configuration for its
// clients.
func eachTLS(t *testing.T, f func(t *testing.T, r *Reactor, l *Listener, client *tls.Config)) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		t.Run(tls.VersionName(version), func(t *testing.T) {
			each(t, func(t *testing.T, r *Reactor) {
				f(t, r, listenTLS(t, r), &tls.Config{InsecureSkipVerify: true, MaxVersion: version})
			})
		})
	}
}

// beside calls peer on a new goroutine, and runs the event loop until peer has returned.
func beside(t *testing.T, r *Reactor, handle func(*Event), peer func() error) {
	t.Helper()
	var err error
	done := false
	go func() {
		failed := peer()
		r.Post(func() {
			done = true
			err = failed
		})
	}()
	turn(t, r, handle, func() bool { return done })
	if err != nil {
		t.Fatal(err)
	}
}

// heldConn is a connection that buffers its writes while hold is set, until the test calls flush.
type heldConn struct {
	net.Conn
	hold bool
	held []byte
}

func (c *heldConn) Write(p []byte) (int, error) {
	if !c.hold {
		return c.Conn.Write(p)
	}
	c.held = append(c.held, p...)
	return len(p), nil
}

func (c *heldConn) flush(t *testing.T, n int) {
	t.Helper()
	if _, err := c.Conn.Write(c.held[:n]); err != nil {
		t.Fatal(err)
	}
	c.held = c.held[n:]
}

// tlsPair holds both ends of a TLS connection after the handshake.
type tlsPair struct {
	*Conn
	peer *tls.Conn
	wire *heldConn // the TCP connection that peer uses
}

func connectTLS(t *testing.T, r *Reactor, l *Listener, client *tls.Config) tlsPair {
	t.Helper()
	p := tlsPair{wire: &heldConn{Conn: dial(t, l)}}
	p.Conn, p.peer = accept(t, r), tls.Client(p.wire, client)
	// Data that is written before the handshake is delivered after the handshake.
	if n, err := p.Write([]byte("hi")); n != 2 || err != nil {
		t.Fatal(n, err)
	}
	beside(t, r, func(*Event) {}, func() error {
		_, err := io.ReadFull(p.peer, make([]byte, 2))
		return err
	})
	return p
}

// readAll reads up to size bytes at each event, until it has n bytes or gets an error.
func readAll(t *testing.T, r *Reactor, c *Conn, size, n int) (got []byte, err error) {
	t.Helper()
	buf := make([]byte, size)
	turn(t, r, func(ev *Event) {
		if ev.Conn == c && ev.Readable {
			var k int
			k, err = c.Read(buf)
			got = append(got, buf[:k]...)
		}
	}, func() bool { return len(got) >= n || err != nil })
	return got, err
}

func expectSilence(t *testing.T, r *Reactor) {
	t.Helper()
	if events, err := r.Wait(time.Now().Add(5 * time.Millisecond)); len(events) > 0 || err != nil {
		t.Fatalf("nothing is to be reported, and yet: %+v, %v", events, err)
	}
}

func randomBytes(seed byte, n int) []byte {
	p := make([]byte, n)
	rand.NewChaCha8([32]byte{seed}).Read(p)
	return p
}

// Large and small streams are echoed concurrently, and close_notify ends each direction independently.
func TestTLSEcho(t *testing.T) {
	eachTLS(t, func(t *testing.T, r *Reactor, l *Listener, client *tls.Config) {
		sizes := []int{tier.Sample(1<<20, 3<<20) + 1, 1, 5000, 100_000}
		errs := make(chan error, len(sizes))
		for i, size := range sizes {
			peer := tls.Client(dial(t, l), client)
			want := randomBytes(byte(i), size)
			go func() {
				rnd := rand.New(rand.NewPCG(uint64(i), 0))
				for rest := want; len(rest) > 0; {
					n := min(len(rest), 1+rnd.IntN(1<<rnd.IntN(19)))
					peer.Write(rest[:n]) // The reading goroutine reports any failure.
					rest = rest[n:]
				}
				peer.CloseWrite()
			}()
			go func() {
				got, err := io.ReadAll(peer)
				if err == nil && !bytes.Equal(got, want) {
					err = errors.New("other bytes have come back")
				}
				errs <- err
			}()
		}
		e := &echoer{buf: make([]byte, 400_000)}
		beside(t, r, e.handle, func() (err error) {
			for range sizes {
				err = errors.Join(err, <-errs)
			}
			return err
		})
	})
}

func TestTLSRecordsCutAnywhere(t *testing.T) {
	eachTLS(t, func(t *testing.T, r *Reactor, l *Listener, client *tls.Config) {
		// Use two connections, so that the reactor gathers their writes.
		pairs := []tlsPair{connectTLS(t, r, l, client), connectTLS(t, r, l, client)}
		for _, p := range pairs {
			p.wire.hold = true
			p.peer.Write([]byte("one"))
			p.peer.Write([]byte("two"))
			p.peer.CloseWrite()
			p.wire.SetDeadline(time.Time{})
		}
		got := map[*Conn]string{}
		ended := map[*Conn]bool{}
		read := func(ev *Event) {
			var buf [16]byte
			n, err := ev.Conn.Read(buf[:])
			got[ev.Conn] += string(buf[:n])
			ended[ev.Conn] = err == io.EOF
			if err != nil && err != io.EOF {
				t.Fatal(err)
			}
		}
		for len(pairs[0].wire.held) > 0 {
			for _, p := range pairs {
				p.wire.flush(t, 1)
			}
			beside(t, r, read, func() error { return nil })
		}
		turn(t, r, read, func() bool { return ended[pairs[0].Conn] && ended[pairs[1].Conn] })
		for _, p := range pairs {
			if got[p.Conn] != "onetwo" {
				t.Errorf("got %q", got[p.Conn])
			}
		}
	})
}

// Buffered plaintext, complete records and the EOF are reported as readable although the socket is empty, but only
// while WantRead is on (rule R2 in doc.go).
func TestTLSLevelTriggered(t *testing.T) {
	tier.Medium(t)
	eachTLS(t, func(t *testing.T, r *Reactor, l *Listener, client *tls.Config) {
		p := connectTLS(t, r, l, client)
		p.wire.hold = true
		for _, record := range []string{"abc", "d", "ef"} {
			p.peer.Write([]byte(record))
		}
		p.wire.flush(t, len(p.wire.held))
		for _, want := range "abcdef" {
			if got, err := readAll(t, r, p.Conn, 1, 1); string(got) != string(want) {
				t.Fatalf("got %q, %v, want %c", got, err, want)
			}
			p.WantRead(false)
			expectSilence(t, r)
			p.WantRead(true)
		}
		if n, err := p.Read(make([]byte, 1)); n != 0 || err != nil {
			t.Fatal(n, err)
		}
		expectSilence(t, r)
		p.wire.hold = false
		p.peer.CloseWrite() // This sends close_notify, but leaves the socket open.
		for range 2 {
			if _, err := readAll(t, r, p.Conn, 1, 1); err != io.EOF {
				t.Fatal(err)
			}
		}
		p.Close()
		expectSilence(t, r)
	})
}

// A request that arrives in the same packet as the end of the handshake must be reported as readable.
func TestTLSDataWithTheHandshake(t *testing.T) {
	each(t, func(t *testing.T, r *Reactor) {
		wire := &heldConn{Conn: dial(t, listenTLS(t, r))}
		c := accept(t, r)
		// Hold back the client's last handshake messages, so that they are sent together with the request.
		hold := func(tls.ConnectionState) error { wire.hold = true; return nil }
		peer := tls.Client(wire, &tls.Config{InsecureSkipVerify: true, VerifyConnection: hold})
		if _, err := peer.Write([]byte("early")); err != nil {
			t.Fatal(err)
		}
		wire.flush(t, len(wire.held))
		if got, err := readAll(t, r, c, 100, 5); string(got) != "early" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// Data must arrive even if the server writes it and closes the connection before the handshake. The error reply to a
// client beyond maxclients depends on that.
func TestTLSEndBeforeTheHandshake(t *testing.T) {
	eachTLS(t, func(t *testing.T, r *Reactor, l *Listener, client *tls.Config) {
		for _, end := range []func(*Conn) error{(*Conn).Close, (*Conn).CloseWrite} {
			peer := tls.Client(dial(t, l), client)
			c := accept(t, r)
			if _, err := c.Write([]byte("full")); errors.Join(err, end(c)) != nil {
				t.Fatal(err)
			}
			var got []byte
			beside(t, r, func(*Event) {}, func() (err error) { got, err = io.ReadAll(peer); return err })
			if string(got) != "full" {
				t.Errorf("got %q", got)
			}
		}
	})
}

// All bytes that Write has accepted must reach a peer that starts to read only after Close or CloseWrite.
func TestTLSSlowReaderGetsAllDataAfterClose(t *testing.T) {
	each(t, func(t *testing.T, r *Reactor) {
		l := listenTLS(t, r)
		data := randomBytes(1, 1<<20)
		for _, end := range []func(*Conn) error{(*Conn).Close, (*Conn).CloseWrite} {
			for _, size := range []int{3000, len(data)} {
				p := connectTLS(t, r, l, &tls.Config{InsecureSkipVerify: true})
				p.Gather()
				sent := fill(t, p.Conn, data[:size])
				if err := end(p.Conn); err != nil {
					t.Fatal(err)
				}
				var got []byte
				beside(t, r, func(*Event) {}, func() (err error) { got, err = io.ReadAll(p.peer); return err })
				if !bytes.Equal(got, sent) {
					t.Errorf("writes of %d: %d bytes have arrived of %d", size, len(got), len(sent))
				}
			}
		}
	})
}

// fill writes p repeatedly until c accepts no more, and returns the bytes that c accepted.
func fill(t *testing.T, c *Conn, p []byte) (sent []byte) {
	t.Helper()
	if small, ok := c.s.(interface{ shrinkSendBuffer() }); ok {
		small.shrinkSendBuffer()
	}
	for {
		n, err := c.Write(p)
		if sent = append(sent, p[:n]...); err != nil || len(sent) > 64<<20 {
			t.Fatalf("%d bytes were taken, %v", len(sent), err)
		}
		if n == 0 {
			return sent
		}
	}
}

// After the data of the earlier records, a corrupted or truncated record must cause an error, never io.EOF.
func TestTLSCorruptRecordIsErrorNotEOF(t *testing.T) {
	eachTLS(t, func(t *testing.T, r *Reactor, l *Listener, client *tls.Config) {
		for _, cut := range []bool{false, true} {
			p := connectTLS(t, r, l, client)
			p.wire.hold = true
			p.peer.Write([]byte("good"))
			p.peer.Write([]byte("bad"))
			last := len(p.wire.held) - 1
			if cut {
				p.wire.flush(t, last)
				p.wire.Close()
			} else {
				p.wire.held[last]++
				p.wire.flush(t, last+1)
			}
			if got, err := readAll(t, r, p.Conn, 100, 100); string(got) != "good" || err == io.EOF {
				t.Errorf("cut %v: got %q, %v", cut, got, err)
			}
			p.Close()
		}
	})
}
