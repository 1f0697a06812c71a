package access

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestCredentialSourcesFollowPrecedence(t *testing.T) {
	t.Setenv("REDISCLI_AUTH", "variable")
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("file\r\nrest"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		flags      Flags
		addr, want string
	}{
		{Flags{}, "fox", "[[AUTH variable]]"},
		{Flags{passwordFile: file, user: "flag"}, "redis://fox", "[[AUTH flag file]]"},
		{Flags{user: "flag"}, "redis://url@fox", "[[AUTH url variable]]"},
		{Flags{passwordFile: file}, "rediss://:url@fox/2", "[[AUTH url]]"},
	} {
		n, err := c.flags.Node(c.addr)
		if err == nil {
			n, err = n.At("owl:1")
		}
		if err != nil || fmt.Sprint(n.login) != c.want || n.Addr != "owl:1" {
			t.Fatalf("%s: got %+v, %v; want %s at owl:1", c.addr, n, err, c.want)
		}
		if isTLS := strings.HasPrefix(c.addr, "rediss"); isTLS != (n.secure != nil && n.secure.ServerName == "owl") {
			t.Errorf("%s: the TLS settings for another node are %+v", c.addr, n.secure)
		}
	}
	if _, err := new(Flags).Node("redis://fox/x"); !errors.As(err, new(UsageError)) {
		t.Errorf("an invalid address gives %v, want a usage error", err)
	}
}

// pipeWith returns the path of a pipe that has a text, like the shell's <(...).
func pipeWith(t *testing.T, text string) (path string) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	_, err = w.WriteString(text)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("/dev/fd/%d", r.Fd())
}

func TestPipedPasswordServesEveryAddress(t *testing.T) {
	flags := Flags{passwordFile: pipeWith(t, "secret\n")}
	for _, addr := range []string{"fox1", "fox2"} {
		if n, err := flags.Node(addr); err != nil || fmt.Sprint(n.login) != "[[AUTH secret]]" {
			t.Errorf("%s: got %+v, %v; want a login with the password", addr, n, err)
		}
	}
}

func TestPipedCertificatesServeEveryAddress(t *testing.T) {
	cert, key := newKeyPair(t)
	flags := Flags{tls: true, ca: pipeWith(t, cert), cert: pipeWith(t, cert), key: pipeWith(t, key)}
	for _, host := range []string{"fox1", "fox2"} {
		n, err := flags.Node(host)
		if err != nil {
			t.Fatal(err)
		}
		c := n.secure
		if c.ServerName != host || c.RootCAs == nil || len(c.Certificates) != 1 || c.InsecureSkipVerify {
			t.Errorf("%s has the TLS settings %+v", host, c)
		}
		if err := n.Trust("", true); err != nil { // The next node must not inherit this setting.
			t.Fatal(err)
		}
	}
}

func TestNumberIsALocalPort(t *testing.T) {
	for addr, want := range map[string]string{
		"6400": "127.0.0.1:6400", "10.0.0.1": "10.0.0.1:6379", "6400a": "6400a:6379", "6400:1": "6400:1",
	} {
		if n, err := new(Flags).Node(addr); err != nil || n.Addr != want {
			t.Errorf("%s: got %+v, %v; want %s", addr, n, err, want)
		}
	}
	for _, addr := range []string{"0", "65536"} {
		if _, err := new(Flags).Node(addr); !strings.Contains(fmt.Sprint(err), "from 1 to 65535") {
			t.Errorf("%s: got %v, want an error about the port", addr, err)
		}
	}
}

func TestConnectionFailsOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		const parts = 10
		conn := &watchedConn{Conn: near, addr: "fox:1", timeout: time.Minute}
		// The simulated node reads the request slowly, and then hangs.
		go func() {
			for range parts {
				time.Sleep(50 * time.Second)
				if _, err := far.Read(make([]byte, writeBytesMax)); err != nil {
					t.Error(err)
				}
			}
		}()
		go func() {
			if _, err := conn.Write(make([]byte, (parts+1)*writeBytesMax)); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("the write ends with %v, want a timeout", err)
			}
		}()
		began := time.Now()
		_, err := conn.Read(make([]byte, 1))
		if took := time.Since(began); took != parts*50*time.Second+time.Minute ||
			!strings.HasPrefix(fmt.Sprint(err), "fox:1: no progress for 1m0s") {
			t.Errorf("the read ends after %v with %v, want a minute after the last progress", took, err)
		}
		synctest.Wait()
	})
}

func TestBufferedRequestsAreNoProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		conn := &watchedConn{Conn: near, timeout: time.Minute}
		go io.Copy(io.Discard, far) // The kernel of a hung node still accepts the requests.
		go func() {
			for range 100 {
				if _, err := conn.Write([]byte("PING\r\n")); err != nil {
					t.Error(err)
				}
				time.Sleep(time.Second)
			}
		}()
		began := time.Now()
		_, err := conn.Read(make([]byte, 1))
		if time.Since(began) != time.Minute {
			t.Errorf("the read ends after %v with %v, want a timeout after a minute", time.Since(began), err)
		}
		time.Sleep(time.Minute) // Wait in virtual time until the writer has ended.
	})
}

// A node's peer port closes the connection of an ordinary client, so the error must suggest that the user chose that
// port by mistake.
func TestClosedConnectionErrorMentionsThePeerPort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			conn.Close()
		}
	}()

	for _, hasTLS := range []bool{false, true} {
		n, err := (&Flags{tls: hasTLS, timeout: time.Minute}).Node(l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_, askErr := n.Ask(t.Context(), "PING")

		conn, replies, streamErr := n.Dial(t.Context())
		if streamErr == nil {
			defer conn.Close()
			_, streamErr = io.WriteString(conn, "PING\r\n")
		}
		if streamErr == nil {
			_, streamErr = replies.ReadByte()
		}

		for _, text := range []string{fmt.Sprint(askErr), fmt.Sprint(streamErr)} {
			suggestsTLS := strings.Contains(text, "give --tls")
			if !strings.Contains(text, "port for other nodes") || suggestsTLS == hasTLS {
				t.Errorf("with TLS %v: %s", hasTLS, text)
			}
		}
	}
}

func TestSingleWordInAURLIsThePassword(t *testing.T) {
	t.Setenv("REDISCLI_AUTH", "")
	for user, want := range map[string]string{"": "[[AUTH word]]", "flag": "[[AUTH flag word]]"} {
		flags := Flags{user: user}
		if n, err := flags.Node("redis://word@fox"); err != nil || fmt.Sprint(n.login) != want {
			t.Errorf("got %+v, %v; want %s", n, err, want)
		}
	}
}
