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

// readyTime limits a readiness check. It is below the timeout of the container image's health check.
const readyTime = 3 * time.Second

// readyHere checks whether the local node is ready for clients, and returns the exit code. It finds the node through
// environment variables, because a container's health check sees neither the node's arguments nor its configuration
// file.
func readyHere(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, readyTime)
	defer cancel()
	cfg, err := config.Load(nil, os.Environ())
	if err == nil {
		err = askHere(ctx, cfg)
	}
	if readyCode(err) != exitWell {
		return exitFailure // This check uses the node's own password, so a refused login is a fault of the node.
	}
	return exitWell
}

// askHere checks whether the local node is ready. It prefers /readyz, which needs neither a login nor the client port,
// and falls back to PING.
func askHere(ctx context.Context, cfg *config.Config) error {
	port := cfg.Int(config.HTTPPort)
	if port == 0 {
		return ping(ctx, cfg)
	}
	err := askReadyz(ctx, localAddress(cfg.HTTPBinds(), port))
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return err
	}
	if second := ping(ctx, cfg); second != nil { // a flag of the node may have changed http-port
		return fmt.Errorf("%w; %w. This check sees no configuration file or flag: if one of them sets http-port, "+
			"set FOXTAIL_HTTP_PORT to the same port", err, second)
	}
	return nil
}

// localAddress returns where this machine reaches a port that is bound to these addresses.
func localAddress(binds []config.BindAddress, port int64) string {
	host := binds[0].Host
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = map[string]string{"tcp4": "127.0.0.1", "tcp6": "::1"}[binds[0].Network]
	}
	return net.JoinHostPort(host, strconv.FormatInt(port, 10))
}

func askReadyz(ctx context.Context, addr string) error {
	// Skip verification: the certificate is for the node's external names, and the request contains no secret.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	get := func(scheme string) (*http.Response, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+addr+"/readyz", nil)
		if err != nil {
			return nil, err
		}
		return (&http.Client{Transport: transport}).Do(request)
	}
	reply, err := get("http")
	if err == nil && reply.StatusCode == http.StatusBadRequest { // a TLS port answers plain HTTP with 400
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
	reason, _ := bufio.NewReader(io.LimitReader(reply.Body, 1<<10)).ReadString('\n') // the reason is optional
	return fmt.Errorf("%s: %s", addr, cmp.Or(strings.TrimSpace(reason), reply.Status))
}

// ping sends PING to the local node's client port, with the node's own password and certificate.
func ping(ctx context.Context, cfg *config.Config) error {
	port, secure := cfg.Int(config.Port), (*tls.Config)(nil)
	if port == 0 && cfg.Int(config.TLSPort) != 0 {
		own, err := cfg.TLS()
		if err != nil {
			return err
		}
		port, secure = cfg.Int(config.TLSPort), own.Dial
		if own.Clients.ClientCAs == nil { // no CA is configured
			secure.VerifyConnection = nil
		}
	}
	commands := [][]string{{"PING"}}
	if password := cmp.Or(os.Getenv("REDISCLI_AUTH"), cfg.Str(config.Requirepass)); password != "" {
		commands = [][]string{{"AUTH", password}, {"PING"}}
	} else if password := cfg.Str(config.JoinPassword); password != "" {
		commands = [][]string{{"AUTH", cmp.Or(cfg.Str(config.JoinUser), "default"), password}, {"PING"}}
	}
	addr := localAddress(cfg.Binds(), port)
	if _, err := client.Ask(ctx, addr, secure, commands...); err != nil {
		return fmt.Errorf("%s: %w", addr, err)
	}
	return nil
}
