package node

import (
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/config"
)

func TestPanicEndsOnlyTheEmbeddedNode(t *testing.T) {
	cfg, err := config.Load([]string{"--bind", "127.0.0.1", "--port", "0", "--appendonly", "no", "--dir", t.TempDir(),
		"--cluster-port", strconv.Itoa(harness.FreePort(t))}, nil)
	if err != nil {
		t.Fatal(err)
	}
	e, err := Embed(cfg, Host{
		Log: io.Discard, Notes: wal.NewMemFS(), Forwarded: func() time.Duration { return 0 },
		Hurry: func() time.Duration { panic("in the loop") },
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := e.AwaitLead(t.Context()); !errors.Is(err, ErrEnded) {
		t.Errorf("who waits for it gets %v", err)
	}
	if err := e.Wait(); err == nil || !strings.Contains(err.Error(), "panic: in the loop") {
		t.Errorf("it ends with %v", err)
	}
}
