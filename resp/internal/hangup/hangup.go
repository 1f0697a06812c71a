// Package hangup explains a connection that a server has closed before its first reply. A TLS port treats a client
// without TLS in that way, and the port for other nodes treats every client so. The bare error, "EOF", does not tell
// the user what to change.
package hangup

import (
	"errors"
	"io"
	"slices"
	"syscall"
)

// Remedy says how the user turns TLS on. It is empty if TLS is on.
type Remedy string

// These are the remedies for a node of a command, for the source of an import, and for the Go client.
const (
	UseFlag   Remedy = "give --tls"
	UseURL    Remedy = "use a rediss:// address, because --tls applies only to the target"
	UseOption Remedy = "set Options.TLS or use a rediss:// address"
)

// Is reports whether the other side has closed the connection.
func Is(err error) bool {
	hangups := []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE}
	return slices.ContainsFunc(hangups, func(e error) bool { return errors.Is(err, e) })
}

// Explain wraps a hang-up in an error that names the likely causes. It returns any other error unchanged.
func Explain(err error, remedy Remedy) error {
	if !Is(err) {
		return err
	}
	return explained{err, remedy}
}

type explained struct {
	cause  error
	remedy Remedy
}

func (e explained) Error() string {
	text := "the server closed the connection without a reply; "
	if e.remedy != "" {
		text += "if this is its TLS port, " + string(e.remedy) + "; "
	}
	return text + "if this is its port for other nodes (cluster-port), use the client port"
}

func (e explained) Unwrap() error { return e.cause }
