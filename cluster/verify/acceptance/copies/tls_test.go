package copies

import (
	"io"
	"log"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestToolsSuggestTLSFlagAtATLSPort(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	secure := httptest.NewUnstartedServer(nil) // No command gets past the handshake, so any TLS server will do.
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	path := filepath.Join(t.TempDir(), "new")

	for _, login := range []string{"redis://", "redis://:word@"} {
		addr := login + secure.Listener.Addr().String()
		for _, args := range [][]string{
			{"backup", path, "--from", addr},
			{"restore", "--dir", path, "--from", addr},
			{"export", path, "--from", addr},
			{"import", addr, "--to", addr},
			{"import", "testdata/files/redis-7.0/rdb", "--to", addr},
		} {
			if said := foxtail(t, 1, args...); !strings.Contains(said, "--tls") || strings.Contains(said, "EOF") {
				t.Errorf("%q: %s", args, said)
			}
		}
	}
}
