package status

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/config"
)

// readyTime is less than the time that the image gives its health check.
const readyTime = 3 * time.Second

// readyHere reports by the exit code whether the node of this environment serves clients. A container's health check
// has the node's variables, but neither its arguments nor its configuration file.
func readyHere(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, readyTime)
	defer cancel()
	cfg, err := config.Load(nil, os.Environ())
	if err == nil {
		err = askHere(ctx, cfg)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "foxtail status:", err)
		return exitFailure
	}
	return exitWell
}

// askHere prefers /readyz, which needs no login, whatever the port for clients is.
func askHere(ctx context.Context, cfg *config.Config) error {
	port := cfg.Int("http-port")
	if port == 0 {
		return ping(ctx, cfg)
	}
	err := askReadyz(ctx, localAddress(cfg.HTTPBinds(), port))
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return err
	}
	if second := ping(ctx, cfg); second != nil { // an argument may have moved the pages
		return fmt.Errorf("%w; %w", err, second)
	}
	return nil
}

// localAddress returns where this machine reaches a port that is bound to these addresses.
func localAddress(binds []config.Bind, port int64) string {
	host := binds[0].Host
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = map[string]string{"tcp4": "127.0.0.1", "tcp6": "::1"}[binds[0].Network]
	}
	return net.JoinHostPort(host, strconv.FormatInt(port, 10))
}

func askReadyz(ctx context.Context, addr string) error {
	// The node's certificate is for the names that others use, and the request has no secret.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	get := func(scheme string) (*http.Response, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+addr+"/readyz", nil)
		if err != nil {
			return nil, err
		}
		return (&http.Client{Transport: transport}).Do(request)
	}
	reply, err := get("http")
	if err == nil && reply.StatusCode == http.StatusBadRequest { // so a port with TLS replies
		reply.Body.Close()
		reply, err = get("https")
	}
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode == http.StatusOK {
		return nil
	}
	reason, _ := bufio.NewReader(io.LimitReader(reply.Body, 1<<10)).ReadString('\n') // the status can do without it
	return fmt.Errorf("%s: %s", addr, cmp.Or(strings.TrimSpace(reason), reply.Status))
}

// ping asks at the port for clients, with the node's own password and certificate.
func ping(ctx context.Context, cfg *config.Config) error {
	port, secure := cfg.Int("port"), (*tls.Config)(nil)
	if port == 0 && cfg.Int("tls-port") != 0 {
		own, err := cfg.TLS()
		if err != nil {
			return err
		}
		port, secure = cfg.Int("tls-port"), own.Dial
		if own.Clients.ClientCAs == nil { // the node knows no authority
			secure.VerifyConnection = nil
		}
	}
	commands := [][]string{{"PING"}}
	if password := cmp.Or(os.Getenv("REDISCLI_AUTH"), cfg.Str("requirepass")); password != "" {
		commands = [][]string{{"AUTH", password}, {"PING"}}
	} else if password := cfg.Str("join-password"); password != "" {
		commands = [][]string{{"AUTH", cmp.Or(cfg.Str("join-user"), "default"), password}, {"PING"}}
	}
	addr := localAddress(cfg.Binds(), port)
	if _, err := client.Ask(ctx, addr, secure, commands...); err != nil {
		return fmt.Errorf("%s: %w", addr, err)
	}
	return nil
}
