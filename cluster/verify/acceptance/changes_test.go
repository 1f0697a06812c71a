package acceptance

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// These environment variables make the test binary act as a consumer of a change stream. consumerFile names the file in
// which the consumer records the changes, and consumerNodes lists the addresses of the nodes.
const (
	consumerFile  = "FOXTAIL_TEST_CONSUMER"
	consumerNodes = "FOXTAIL_TEST_NODES"
)

// TestChangeConsumerHelperProcess is not a test, but the child process that
// TestChangeStreamDeliversEachWriteExactlyOnce starts and kills. It appends each change and its ID to a file. After a
// restart, it resumes after the last ID in that file.
func TestChangeConsumerHelperProcess(t *testing.T) {
	t.Parallel()
	path := os.Getenv(consumerFile)
	if path == "" {
		t.Skip("another test runs it")
	}
	ctx := context.Background()
	c, err := client.Dial(ctx, strings.Fields(os.Getenv(consumerNodes)), client.Options{Timeout: harness.WaitMax})
	if err != nil {
		t.Fatal(err)
	}
	received, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	// Drop a partial last line, which the previous consumer leaves if it is killed during a write.
	received = received[:bytes.LastIndexByte(received, '\n')+1]
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := file.Truncate(int64(len(received))); err != nil {
		t.Fatal(err)
	}
	if _, err := file.Seek(0, 2); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(received), "\n")
	for after, _, _ := strings.Cut(lines[len(lines)-2], " "); ; {
		v, err := c.Do(ctx, "XREAD", "COUNT", 500, "BLOCK", 1000, "STREAMS", "changes", after)
		if err != nil {
			t.Fatal(err)
		}
		if v.Null {
			continue
		}
		var text strings.Builder
		for _, entry := range v.Elems[0].Elems[1].Elems {
			after = entry.Elems[0].Str
			fields := entry.Elems[1].Elems
			fmt.Fprintln(&text, after, fields[1].Str, fields[3].Str, fields[5].Str)
		}
		if _, err := file.WriteString(text.String()); err != nil {
			t.Fatal(err)
		}
	}
}

// The test kills the consumer of a change stream, and the leader, while clients write. The consumer must receive every
// write exactly once and in order.
func TestChangeStreamDeliversEachWriteExactlyOnce(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const writers = 8
	writes, consumers, leaders := rounds(2_000, 6_000, 100_000), rounds(1, 3, 20), rounds(1, 2, 5)
	c := harness.Start(t, 3)
	path := filepath.Join(t.TempDir(), "received")
	first := do(t, c.Nodes[0], "FOXTAIL", "CHANGES", "changes", "MATCH", "k:*")
	if err := os.WriteFile(path, []byte(first+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	consumer := startConsumer(t, path, c)
	t.Cleanup(func() { consumer.kill() })

	var written atomic.Int64
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			db, err := client.Dial(t.Context(), c.Addrs(), client.Options{Once: true, Timeout: harness.WaitMax})
			if err != nil {
				t.Error(err)
				return
			}
			defer db.Close()
			for i := range writes / writers {
				if _, err := db.Do(t.Context(), "SET", fmt.Sprint("k:", w), i); err != nil {
					t.Errorf("writer %d, write %d: %v", w, i, err)
					return
				}
				written.Add(1)
			}
		})
	}
	began, killed := time.Now(), 0
	for n := 1; n <= consumers; n++ {
		for !t.Failed() && written.Load() < int64(n*writes/(consumers+1)) {
			time.Sleep(time.Millisecond)
		}
		consumer.kill()
		if n*leaders/consumers > killed {
			leader := c.Leader()
			leader.Kill()
			leader.Start()
			killed++
		}
		consumer = startConsumer(t, path, c)
	}
	all.Wait()
	took := time.Since(began)
	within(t, harness.WaitMax, "the consumer has received all", func() error {
		received, err := os.ReadFile(path)
		if n := bytes.Count(received, []byte("\n")) - 1; err == nil && n < int(written.Load()) {
			err = fmt.Errorf("%d of %d changes", n, written.Load())
		}
		return err
	})
	consumer.kill()
	received, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	next := map[string]int{}
	lines := strings.Split(strings.TrimSpace(string(received)), "\n")[1:]
	for i, line := range lines {
		f := strings.Fields(line)
		if key := f[2]; f[1] != "set" || f[3] != strconv.Itoa(next[key]) {
			t.Fatalf("change %d is %q, and write %d of %s was next", i, line, next[key], key)
		}
		next[f[2]]++
	}
	if len(lines) != writes/writers*writers {
		t.Errorf("%d changes were received, and %d keys written %d times", len(lines), writers, writes/writers)
	}
	t.Logf("%d writes in %v; %d consumers and %d leaders were killed", len(lines), took.Round(time.Millisecond), consumers, killed)
}

type consumerProcess struct{ *exec.Cmd }

func startConsumer(t *testing.T, path string, c *harness.Cluster) consumerProcess {
	t.Helper()
	cmd := child.Command(os.Args[0], "-test.run=^TestChangeConsumerHelperProcess$")
	cmd.Env = append(os.Environ(), consumerFile+"="+path, consumerNodes+"="+strings.Join(c.Addrs(), " "))
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return consumerProcess{cmd}
}

// kill ends the consumer with SIGKILL and waits for its exit.
func (p consumerProcess) kill() {
	_ = p.Process.Kill() // The process may have exited already.
	_ = p.Wait()
}
