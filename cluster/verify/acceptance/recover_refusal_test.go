package acceptance

import (
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// foxtail recover must refuse while the other members may still have a quorum. That must hold although the command has
// no password for them, and also while they are frozen and do not reply.
func TestRecoverRefusesWhileQuorumExists(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	s, other := c.Nodes[2], c.Nodes[0]
	do(t, s, "SET", "precious", "1")
	do(t, s, "CONFIG", "SET", "requirepass", "secret")
	s.Kill()
	refuses := func(cause string) {
		t.Helper()
		if out := recoverDir(t, 1, "--yes", s.Dir); !strings.Contains(out, other.Addr()+cause) {
			t.Errorf("the refusal does not name %s%s:\n%s", other.Addr(), cause, out)
		}
	}
	refuses(", ")

	clone := harness.NewNode(t, "copy")
	if err := os.CopyFS(clone.Dir, os.DirFS(s.Dir)); err != nil {
		t.Fatal(err)
	}
	recoverDir(t, 64, "--yes", "--new-cluster", "--before", "5", clone.Dir)
	recoverDir(t, 0, "--yes", "--new-cluster", clone.Dir)
	clone.Args = []string{"--requirepass", "secret"}
	clone.Launch()
	clone.WaitFor("the data of the copy", func() error {
		v, err := client.Ask(t.Context(), clone.Addr(), nil, []string{"AUTH", "secret"}, []string{"GET", "precious"})
		if err == nil && v.Str != "1" {
			t.Errorf("the copy has %q, want 1", v.Str)
		}
		return err
	})

	c.Nodes[1].Kill()
	other.Pause()
	refuses(" (accepts connections, but hangs")
}

// foxtail recover must detect the running members and refuse, although it has no client certificate for their TLS
// ports.
func TestRecoverRefusesWhileQuorumExistsWithTLS(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c, ports := startTLS(t, newAuthority(t))
	c.Nodes[2].Kill()
	if out := recoverDir(t, 1, "--yes", c.Nodes[2].Dir); !strings.Contains(out, ":"+ports[0]) {
		t.Errorf("the refusal does not name the TLS port %s:\n%s", ports[0], out)
	}
}
