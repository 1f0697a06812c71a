package status

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"io/fs"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/laurocaetano/foxtail/resp/health"
)

// unanswered says why the node at an address has not told how the cluster is.
func unanswered(addr string, err error, root fs.FS) health.Trouble {
	trouble := func(headline, detail string, steps ...health.Step) health.Trouble {
		return health.Trouble{Level: health.Failure, Headline: addr + " " + headline, Detail: detail, Steps: steps}
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return trouble("does not run", "Nothing listens at that port. Other nodes of its cluster may be well: "+
			"ask one of them.", howToStart(addr, root)...)
	}
	if because, advice := whyUnreached(err); because != "" {
		return trouble("can't be reached, because "+because, advice)
	}
	reply := strings.TrimPrefix(err.Error(), addr+": ")
	for _, r := range refusals {
		if strings.HasPrefix(reply, r.prefix) {
			return trouble(r.headline, r.advice+" It says: "+reply)
		}
	}
	return trouble("does not tell how it is", reply)
}

const wherePassword = "The password comes from the variable REDISCLI_AUTH or from --password-file, " +
	"and the user from --user."

// refusals are the errors of a server that runs, by how they begin.
var refusals = []struct{ prefix, headline, advice string }{
	{"NOAUTH", "runs, and wants a password", wherePassword},
	{"WRONGPASS", "runs, but the password is wrong", wherePassword},
	{"ERR AUTH", "runs, and has no password", "Ask without REDISCLI_AUTH and --password-file."},
	{"NOPERM", "runs, but this user may not ask it", "The user needs the right +raft|status."},
	{"DENIED", "runs, and serves only its own machine", "Ask from there, or give it a password."},
	{"LOADING", "is starting", "Ask again in a moment."},
	{"ERR max number", "runs, and takes no more connections", "Ask another node of its cluster."},
	{"ERR unknown subcommand", "runs, but has an older version", "That can't tell how its cluster is: update it."},
	{"ERR unknown command", "runs, but is no node of Foxtail", "It may be a Redis, or rename-command hides RAFT."},
	{"malformed reply", "runs, but speaks another protocol", "Name the port for clients, not that of the console."},
}

// whyUnreached returns what has failed before a reply came, and what helps; nothing if err is a reply.
func whyUnreached(err error) (because, advice string) {
	const mayRun = " It may well run: ask from another machine, or ask another node."
	var (
		name    *net.DNSError
		op      *net.OpError
		invalid x509.CertificateInvalidError
		misname x509.HostnameError
		timeout net.Error
	)
	errors.As(err, &op)
	switch {
	case errors.As(err, &name) && name.IsNotFound:
		return "its name is unknown here", "See whether " + name.Name + " is spelled right." + mayRun
	case name != nil:
		return "its name can't be looked up", "The name server fails: " + name.Err + "." + mayRun
	case errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH):
		return "there is no route to it", "Its machine is off, or a network or a firewall is in the way." + mayRun
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "its certificate is of another authority", "It runs. Name its tls-ca-cert-file with --cacert."
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "its certificate has expired, or is not valid yet", "It runs. " + invalid.Detail + "."
	case errors.As(err, &misname):
		return "its certificate has another name", "It runs. Ask it by that name: " + misname.Error() + "."
	case op != nil && op.Op == "remote error" && strings.Contains(op.Err.Error(), "certificate"):
		return "it wants a client certificate of its authority", "It runs. Name one with --cert and --key."
	case errors.As(err, new(tls.RecordHeaderError)):
		return "it does not speak TLS at this port", "It runs. Ask without --tls, or at its tls-port."
	case op != nil && op.Op == "dial" && op.Timeout():
		return "the connection times out", "Its machine is off, or a firewall drops the packets." + mayRun
	case errors.Is(err, net.ErrClosed) || errors.As(err, &timeout) && timeout.Timeout():
		return "it takes the connection and does not reply", "The process hangs or is very busy. " +
			"With --tls, this may also be a port without TLS."
	case slices.ContainsFunc(hangups, func(e error) bool { return errors.Is(err, e) }):
		return "it closes the connection", "If this is its tls-port, ask with --tls, --cacert, --cert and --key. " +
			"Otherwise the node is stopping, or a proxy has no backend."
	}
	return "", ""
}

var hangups = []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE}

// howToStart returns the step that starts a node of this machine, if that has the service. root is its file system.
func howToStart(addr string, root fs.FS) []health.Step {
	has := func(name string) bool {
		_, err := fs.Stat(root, name)
		return err == nil
	}
	hasUnit := func(dir string) bool { return has(dir + "/systemd/system/foxtail.service") }
	switch {
	case addr != defaultAddr && addr != "localhost:6379":
		return nil
	case has("run/systemd/system") && slices.ContainsFunc([]string{"etc", "usr/lib", "lib"}, hasUnit):
		return []health.Step{
			{Text: "See why it has ended, or whether it listens elsewhere:", Command: "systemctl status foxtail"},
			{Text: "Start it:", Command: "systemctl start foxtail"},
		}
	}
	return []health.Step{{Text: "If the node has another port, name it. That of a demo:",
		Command: "foxtail status 127.0.0.1:7001"}}
}
