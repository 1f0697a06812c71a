package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"syscall"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// linkError is a failure of a peer connection that this package has detected itself.
type linkError nodestatus.Trouble

func (e *linkError) Error() string { return e.Text }

var (
	errStarting = &linkError{nodestatus.HangsUp,
		"it hangs up at once: it is starting, can't join, or has other settings for encryption"}
	errEmpty = &linkError{nodestatus.Emptied,
		"it has restarted without its data, and asks to join as a new member"}
	errSilent     = &linkError{nodestatus.NoReply, "it does not reply"}
	errUnproven   = &linkError{nodestatus.Unproven, "it has not heard yet that this node is a member"}
	errContesting = &linkError{nodestatus.OtherPeerCause, "this node dials no member until an operator chooses a side"}

	errSecondProcess = &linkError{nodestatus.SecondProcess, "another process runs as the same member"}
	// errOtherCluster has no remedy, because the remedy depends on which side has a quorum. Package health knows that.
	errOtherCluster = &linkError{nodestatus.OtherCluster, "it belongs to another cluster"}
)

// isTransient reports whether a connection error is probably transient, because it is typical of a peer that is
// restarting.
func isTransient(err error) bool {
	return err == nil || errors.Is(err, errStarting) || errors.Is(err, errUnproven) ||
		errors.Is(err, syscall.ECONNREFUSED)
}

// describeConnError returns the cause of a connection error, and a stable description without the details that differ
// between attempts.
func describeConnError(err error) nodestatus.Trouble {
	trouble := func(cause nodestatus.PeerCause, text string) nodestatus.Trouble {
		return nodestatus.Trouble{Cause: cause, Text: text}
	}
	if own, ok := errors.AsType[*linkError](err); ok {
		return trouble(own.Cause, err.Error())
	}

	var name *net.DNSError
	var invalid x509.CertificateInvalidError
	var timeout net.Error
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return trouble(nodestatus.PortClosed, "connection refused")
	case errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH):
		return trouble(nodestatus.NoRoute, "there is no route to its address")
	case errors.As(err, &name):
		return trouble(nodestatus.Unresolved, "the name "+name.Name+" can't be resolved")
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return trouble(nodestatus.BadCertificate, "its certificate has expired, or is not valid yet")
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return trouble(nodestatus.BadCertificate, "its certificate is not signed by an authority that this node knows")
	case errors.As(err, &invalid), errors.As(err, new(*tls.CertificateVerificationError)):
		return trouble(nodestatus.BadCertificate, err.Error())
	case nodestatus.IsCertificateAlert(err):
		return trouble(nodestatus.BadCertificate, "it does not accept the certificate of this node")
	case errors.As(err, new(tls.RecordHeaderError)):
		return trouble(nodestatus.NoTLS, "it does not speak TLS")
	case errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE):
		return nodestatus.Trouble(*errStarting) // A node that hangs up is probably still starting.
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, syscall.ETIMEDOUT),
		errors.As(err, &timeout) && timeout.Timeout():
		return trouble(nodestatus.TimedOut, "timed out")
	}
	return trouble(nodestatus.OtherPeerCause, err.Error())
}
