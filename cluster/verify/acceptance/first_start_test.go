package acceptance

import (
	"bufio"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestMistypedSubcommandsAndHelpTopicsGetASuggestion(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"stauts 127.0.0.1:1": `Did you mean "status"?`,
		"Backup":             `Did you mean "backup"?`,
		"help bakcup":        `Did you mean "backup"?`,
		"help --maxmemroy":   `Did you mean "maxmemory"?`,
		"help RAFT STATSU":   `Did you mean "raft status"?`,
		"help xylophone":     `"xylophone". Try`,
		"missing.conf":       "file does not exist",
	} {
		if _, got := commandLine(t, 64, line); !strings.Contains(got, want) {
			t.Errorf("foxtail %s printed %q, which lacks %q", line, got, want)
		}
	}
}

// Many systems allow fewer open files than the default maxclients needs. The node must warn about that limit only if
// the user has set maxclients.
func TestFirstStartWarnsOnlyAboutAChosenMaxclients(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	for flags, want := range map[string]int{"": 0, "--maxclients 5000": 1} {
		node := child.Command("sh", "-c", fmt.Sprintf(`ulimit -n 1024 && exec "$0" --port %d --cluster-port %d %s 2>&1`,
			harness.FreePort(t), harness.FreePort(t), flags), harness.Binary(t))
		node.Dir = t.TempDir()
		out, err := node.StdoutPipe()
		if err == nil {
			err = node.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		const ready = "ready to accept connections"
		timeout := time.AfterFunc(harness.WaitMax, func() { out.Close() })
		log := ""
		for lines := bufio.NewScanner(out); !strings.Contains(log, ready) && lines.Scan(); {
			log += lines.Text() + "\n"
		}
		timeout.Stop()

		// Ignore warnings about a slow disk, which are legitimate on a busy machine.
		got := strings.Count(log, "level=WARN") - strings.Count(log, `level=WARN msg="the disk is slow`)
		if got != want || !strings.Contains(log, ready) {
			t.Errorf("flags %q: got %d warnings, want %d and a ready node:\n%s", flags, got, want, log)
		}
		if !strings.Contains(log, "Ready to accept connections") {
			t.Errorf("flags %q: the log lacks the words for which Testcontainers waits:\n%s", flags, log)
		}
		if err := node.Process.Kill(); err != nil {
			t.Error(err)
		}
		_ = node.Wait() // The error only reports the signal.
	}
}
