package status

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/health"
	"github.com/laurocaetano/foxtail/resp/internal/hangup"
)

// unanswered returns the report for a node that has given no status. The level is Failure, because the node is not
// known to serve.
func unanswered(addr string, err error) health.Report {
	t := health.Trouble{Kind: health.NoReply, Level: health.Failure, Seconds: unknownFigure}
	if isRefusedLogin(err) {
		t.Kind = health.LoginRefused
	}
	t.Runbook = t.Kind.Runbook()

	reply := strings.TrimPrefix(err.Error(), addr+": ")
	i := slices.IndexFunc(refusals, func(r refusal) bool { return strings.HasPrefix(reply, r.prefix) })
	switch because, advice := whyUnreached(err); {
	case errors.Is(err, syscall.ECONNREFUSED):
		t.Headline = addr + " is not running"
		t.Detail = "Nothing listens on that port. Ask another node for the state of the cluster."
		if addr == defaultAddr {
			t.Detail += " If the node has another port, give its address, such as 127.0.0.1:7001 for the demo."
		}
	case because != "":
		t.Headline = addr + " is unreachable, because " + because
		t.Detail = advice
	case i >= 0:
		t.Headline = addr + " " + refusals[i].headline
		t.Detail = refusals[i].advice + " The reply was: " + reply
	default:
		t.Headline = addr + " does not report its status"
		t.Detail = reply
	}
	return health.Report{
		Level: health.Failure, Headline: t.Headline, Troubles: []health.Trouble{t}, MayFail: unknownFigure,
	}
}

// mergeUnanswered returns one report for the results of addresses that have given no status.
func mergeUnanswered(results []result) health.Report {
	report := results[0].report
	for _, r := range results[1:] {
		report.Headline = fmt.Sprintf("None of the %d addresses gives a status", len(results))
		report.Troubles = append(report.Troubles, r.report.Troubles...)
		report.IsPassing = report.IsPassing || r.report.IsPassing
	}
	return report
}

// isRefusedLogin reports whether a running node has refused this client's credentials or permissions, which says
// nothing about the health of the cluster. A refused certificate does not count, because a client often sees only that
// the connection closes.
func isRefusedLogin(err error) bool {
	reply, _ := errors.AsType[client.ReplyError](err)
	return slices.ContainsFunc(refusals, func(r refusal) bool {
		return r.isOfLogin && strings.HasPrefix(string(reply), r.prefix)
	})
}

const wherePassword = "The password comes from the environment variable REDISCLI_AUTH or from --password-file, " +
	"and the user from --user."

// refusal explains the error replies of a running server that have a prefix.
type refusal struct {
	prefix           string
	isOfLogin        bool
	headline, advice string
}

var refusals = []refusal{
	{"NOAUTH", true, "is running, and requires a password", wherePassword},
	{"WRONGPASS", true, "is running, but the password is wrong", wherePassword},
	{"ERR AUTH", true, "is running, and has no password", "Ask without REDISCLI_AUTH and --password-file."},
	{"NOPERM", true, "is running, but this user lacks permission", "The user needs the permission +raft|status."},
	{"DENIED", true, "is running in protected mode", "Ask from the node's own machine, or give the node a password."},
	{"LOADING", false, "is starting",
		"Ask again in a moment. If this lasts, the node's log says what it is waiting for."},
	{"ERR max number", false, "is running, and has reached maxclients", "Ask another node of the cluster."},
	{"ERR unknown command", false, "is running, but is not a Foxtail node",
		"It may be Redis, or rename-command hides RAFT."},
	{"malformed reply", false, "is running, but speaks another protocol", "Give the client port, not http-port."},
}

// whyUnreached explains a network or TLS error, and suggests a remedy. It returns empty strings for other errors, such
// as an error reply.
func whyUnreached(err error) (because, advice string) {
	const mayRun = " The node may still be running: ask from another machine, or ask another node."
	var (
		name    *net.DNSError
		op      *net.OpError
		invalid x509.CertificateInvalidError
		misname x509.HostnameError
	)
	errors.As(err, &op)

	switch {
	case errors.As(err, &name) && name.IsNotFound:
		return "its name is unknown here", "Check the spelling of " + name.Name + "." + mayRun
	case name != nil:
		return "its name cannot be resolved", "The name server fails: " + name.Err + "." + mayRun
	case errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH):
		return "there is no route to it", "The machine is off, or the network or a firewall blocks it." + mayRun
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "its certificate is from an unknown CA", runs + "Pass its tls-ca-cert-file with --cacert."
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "its certificate has expired, or is not valid yet", runs + invalid.Detail + "."
	case errors.As(err, &misname):
		return "its certificate is for another name", runs + "Use a name in the certificate: " + misname.Error() + "."
	case nodestatus.IsCertificateAlert(err):
		return "it requires a client certificate from its CA", runs + "Pass a certificate with --cert and --key."
	case errors.As(err, new(tls.RecordHeaderError)):
		return "it does not speak TLS on this port", runs + "Ask without --tls, or use its tls-port."
	case op != nil && op.Op == "dial" && op.Timeout():
		return "the connection times out", "The machine is off, or a firewall drops the packets." + mayRun
	case isUnanswered(err):
		return "it accepts the connection and does not reply", "The process hangs, is overloaded, " +
			"or is under CLIENT PAUSE ALL. With --tls, the port may also be one without TLS."
	case hangup.Is(err):
		return "it closes the connection", "If this is its tls-port, ask with --tls, --cacert, --cert and --key. " +
			"If this is its port for other nodes (cluster-port), ask at the client port. " +
			"Otherwise the node is starting or stopping, or a proxy has no backend."
	}
	return "", ""
}

const runs = "The node is running. "

// unknownFigure is the value of Trouble.Seconds and Report.MayFail if they are not known.
const unknownFigure = -1

// isUnanswered reports whether the time for a reply has run out.
func isUnanswered(err error) bool {
	var timeout net.Error
	return errors.Is(err, net.ErrClosed) || errors.As(err, &timeout) && timeout.Timeout()
}
