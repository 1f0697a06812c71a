package acceptance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/health"
)

func TestHeldLevelRefusesTheRuleOfADatabase(t *testing.T) {
	t.Parallel()
	n := harness.Start(t, 1, "--feature-level-max", "15", "--appendonly", "no").Nodes[0]
	reply, err := harness.Ask(n.Addr(), "CONFIG", "SET", "maxmemory-policy", "allkeys-lru",
		"db2-maxmemory", "0 noeviction")
	if got := fmt.Sprint(reply.Str, err); !strings.Contains(got, "db2-maxmemory needs feature level 16") {
		t.Errorf("CONFIG SET replies %s", got)
	}
	if info := do(t, n, "INFO", "memory"); !strings.Contains(info, "maxmemory_policy:noeviction") {
		t.Errorf("the refused command has changed the policy:\n%s", info)
	}
}

func TestStatusReportsARuleThatWaitsForItsLevel(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 2, "--feature-level-max", "15")
	edited, holding := c.Nodes[0], c.Nodes[1]
	edited.Kill()
	edited.Args = append(edited.Args, "--feature-level-max", "0", "--db2-maxmemory", "1mb noeviction")
	edited.Start()
	awaitStatus(t, edited, "is not in force yet", true)

	do(t, holding, "CONFIG", "SET", "feature-level-max", "0")
	awaitStatus(t, edited, "db2-maxmemory", false)
	edited.WaitFor("the rule", func() error {
		reply, err := harness.Ask(edited.Addr(), "INFO", "databases")
		if err == nil && !strings.Contains(reply.Str, "maxmemory=1048576,") {
			err = fmt.Errorf("INFO has %s", reply.Str)
		}
		return err
	})
}

const sidekiqProgram = "/usr/bin/sidekiq"

// sidekiqApp runs the processes of testdata/sidekiq_queue.rb in a directory of their own.
type sidekiqApp struct {
	t                *testing.T
	dir, source, url string
}

// start starts a process. The returned function waits for the process to succeed, and returns its output.
func (a *sidekiqApp) start(program string, args ...string) (cmd *exec.Cmd, wait func() string) {
	var output bytes.Buffer
	cmd = child.Command(program, args...)
	cmd.Dir, cmd.Env = a.dir, append(os.Environ(), "QUEUE_URL="+a.url)
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() {
		if cmd.ProcessState == nil {
			a.t.Logf("%v is killed (%v, %v):\n%.2000s", cmd, cmd.Process.Kill(), cmd.Wait(), &output)
		}
	})

	return cmd, func() string {
		if err := cmd.Wait(); err != nil {
			a.t.Fatalf("%v: %v\n%.2000s", cmd, err, &output)
		}
		return output.String()
	}
}

// startWorker starts Sidekiq. The returned function stops Sidekiq, and checks that it has not warned of the policy.
func (a *sidekiqApp) startWorker() (stop func()) {
	cmd, wait := a.start(sidekiqProgram, "-r", a.source, "-c", "3")
	return func() {
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			a.t.Fatal(err)
		}
		if output := wait(); strings.Contains(output, "maxmemory policy") {
			a.t.Errorf("Sidekiq warns of the policy:\n%.2000s", output)
		}
	}
}

// jobs returns the names in the file "enqueued" or "done".
func (a *sidekiqApp) jobs(file string) map[string]bool {
	text, err := os.ReadFile(filepath.Join(a.dir, file))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.t.Fatal(err)
	}
	names := map[string]bool{}
	for name := range strings.FieldsSeq(string(text)) {
		names[name] = true
	}
	return names
}

// awaitMoreJobs waits until a number of further jobs has run.
func (a *sidekiqApp) awaitMoreJobs(count int) {
	want := len(a.jobs("done")) + count
	harness.Within(a.t, harness.ManyCommitsMax, "further jobs", func() error {
		if done := len(a.jobs("done")); done < want {
			return fmt.Errorf("%d of %d jobs have run", done, want)
		}
		return nil
	})
}

// awaitAllJobs waits until each acknowledged job has run.
func (a *sidekiqApp) awaitAllJobs() {
	harness.Within(a.t, harness.ManyCommitsMax, "all jobs", func() error {
		done := a.jobs("done")
		for name := range a.jobs("enqueued") {
			if !done[name] {
				return fmt.Errorf("the job %s has not run", name)
			}
		}
		return nil
	})
}

// overfillCache keeps writing 2 MB of keys to database 1 until ctx ends. It returns the first error that a failover
// does not explain.
func overfillCache(ctx context.Context, n *harness.Node) error {
	conn, err := harness.Dial(n.Addr())
	if err != nil {
		return err
	}
	defer conn.Close()

	request := []string{"SELECT", "1"}
	for i := 0; ctx.Err() == nil; i++ {
		reply, err := conn.Do(request...)
		if err != nil {
			return err
		}
		if code, _, _ := strings.Cut(reply.Str, " "); reply.IsError() && code != "UNCERTAIN" && code != "MASTERDOWN" {
			return fmt.Errorf("%s: %s", request[0], reply.Str)
		}
		request = []string{"SET", "page" + strconv.Itoa(i%200), strings.Repeat("x", 10_000)}
	}
	return nil
}

// awaitEvictingCache waits until database 1 has evicted keys, and checks that no other database has.
func awaitEvictingCache(t *testing.T, n *harness.Node) {
	n.WaitFor("evictions from the cache", func() error {
		reply, err := harness.Ask(n.Addr(), "RAFT", "STATUS")
		if err != nil {
			return err
		}
		nodes, err := health.Read(reply)
		if err != nil {
			return err
		}

		err = errors.New("the cache has evicted no key")
		for _, db := range health.UsageOf(nodes).Databases {
			if db.DB == 1 && db.Evicted > 0 {
				err = nil
			} else if db.Evicted > 0 {
				t.Fatalf("database %d has evicted %d keys", db.DB, db.Evicted)
			}
		}
		return err
	})
}

// Without its rule, the queue would be under allkeys-lru, of which Sidekiq warns.
func TestSidekiqQueueRunsBesideAFullCache(t *testing.T) {
	tier.Slow(t)
	if _, err := exec.LookPath(sidekiqProgram); err != nil {
		t.Skip("Sidekiq is not installed (Debian: ruby-sidekiq)")
	}
	t.Parallel()
	source, err := filepath.Abs("testdata/sidekiq_queue.rb")
	if err != nil {
		t.Fatal(err)
	}

	c := harness.Start(t, 3, "--maxmemory", "3mb", "--maxmemory-policy", "allkeys-lru",
		"--db1-maxmemory", "1mb allkeys-lru", "--db2-maxmemory", "1mb noeviction")
	leader := c.Leader()
	survivor := c.Followers()[0]
	app := &sidekiqApp{t: t, dir: t.TempDir(), source: source, url: "redis://" + survivor.Addr() + "/2"}

	ctx, stopCache := context.WithCancel(t.Context())
	defer stopCache()
	cacheErr := make(chan error, 1)
	go func() { cacheErr <- overfillCache(ctx, survivor) }()
	awaitEvictingCache(t, survivor)

	// The producer fails if a job is refused.
	stopWorker := app.startWorker()
	_, waitForProducer := app.start("ruby", source, "steady")
	app.awaitMoreJobs(100)
	leader.Kill()
	app.awaitMoreJobs(200)
	if err := os.WriteFile(filepath.Join(app.dir, "stop"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	waitForProducer()
	app.awaitAllJobs()
	stopWorker()

	_, waitForProducer = app.start("ruby", source, "flood")
	if refusal := waitForProducer(); !strings.Contains(refusal, "OOM") || !strings.Contains(refusal, "db2-maxmemory") {
		t.Fatalf("the producer of a full queue gets %s", refusal)
	}
	// With half the limit, the database stays full while the worker takes the first hundreds of jobs.
	do(t, survivor, "CONFIG", "SET", "db2-maxmemory", "512kb noeviction")
	stopWorker = app.startWorker()
	app.awaitAllJobs()
	stopWorker()

	stopCache()
	if err := <-cacheErr; err != nil {
		t.Errorf("the cache: %v", err)
	}
	awaitEvictingCache(t, survivor)
}
