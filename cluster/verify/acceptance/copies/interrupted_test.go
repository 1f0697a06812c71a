package copies

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// transferBytes is the size of the incompressible data of a transfer. A fault strikes after half of it.
const transferBytes = 200_000

// transfer is one attempt to copy all data from the server at address from to the empty server at address to.
type transfer struct {
	*testing.T
	from, to string
	path     string // an unused path for a file or a directory

	fault     func(*relay)
	timeout   string // the tools' --timeout
	hasStruck atomic.Bool
}

// transferWays lists the methods by which data enters or leaves a cluster. Each run function returns the error that the
// user would see.
var transferWays = []struct {
	name     string
	from, to func(*testing.T) (addr string)
	run      func(x *transfer) error
}{
	{"REPLICAOF in the full synchronization", emptyRedis, emptyNode, func(x *transfer) error {
		replicaOf(x.T, x.to, x.via(x.from))
		return cutOver(x.T, x.to, "ONE")
	}},
	{"REPLICAOF in the stream", emptyRedis, emptyNode, func(x *transfer) error {
		mustAsk(x.T, x.from, "FLUSHALL")
		replicaOf(x.T, x.to, x.via(x.from))
		waitForInfo(x.T, dial(x.T, x.to), "master_link_status:up")
		x.fill()
		return cutOver(x.T, x.to, "ONE")
	}},
	{"import at the source", emptyRedis, emptyNode, func(x *transfer) error {
		return outcome(x.tool("import", x.via(x.from), "--to", x.to))
	}},
	{"import at the cluster", emptyRedis, emptyNode, func(x *transfer) error {
		return outcome(x.tool("import", x.from, "--to", x.via(x.to)))
	}},
	{"import from a pipe", emptyNode, emptyNode, func(x *transfer) error {
		// Ignore a failed export, as a shell pipeline would.
		file, _ := x.tool("export", "-", "--from", x.via(x.from)).Output()
		cmd := x.tool("import", "-", "--to", x.to)
		cmd.Stdin = bytes.NewReader(file)
		return outcome(cmd)
	}},
	{"verify at the source", emptyRedis, emptyNode, func(x *transfer) error { return x.verify(x.via(x.from), x.to) }},
	{"verify at the cluster", emptyRedis, emptyNode, func(x *transfer) error { return x.verify(x.from, x.via(x.to)) }},
	{"export", emptyNode, emptyNode, func(x *transfer) error {
		return x.importAfter(x.tool("export", x.path, "--from", x.via(x.from)))
	}},
	{"export to the standard output", emptyNode, emptyNode, func(x *transfer) error {
		cmd := x.tool("export", "-", "--from", x.via(x.from))
		cmd.Stdout = x.createFile()
		return x.importAfter(cmd)
	}},
	{"redis-cli --rdb", emptyNode, emptyNode, func(x *transfer) error {
		if _, err := exec.LookPath("redis-cli"); err != nil {
			x.Skip(err)
		}
		host, port, _ := net.SplitHostPort(x.via(x.from))
		cmd := child.Command("redis-cli", "-h", host, "-p", port, "--rdb", "-")
		cmd.Stdout = x.createFile()
		return x.importAfter(cmd)
	}},
	{"Redis as a replica", emptyNode, emptyRedis, func(x *transfer) error {
		if !canFollow(x.T, dial(x.T, x.to)) {
			x.Skip("Redis follows from 7.0 on")
		}
		replicaOf(x.T, x.to, x.via(x.from))
		waitForInfo(x.T, dial(x.T, x.to), "master_link_status:up")
		return nil
	}},
	{"backup", emptyNode, emptyNode, func(x *transfer) error {
		err := outcome(x.tool("backup", x.path, "--from", x.via(x.from)))
		if err == nil {
			foxtail(x.T, 0, "restore", x.path, "--keys", "*", "--to", x.to)
		}
		return err
	}},
	{"backup into S3", emptyNode, emptyNode, func(x *transfer) error {
		bucket := startFlakyBucket(x.T)
		err := outcome(withBucket(x.viaURL(bucket.url), x.tool("backup", "s3://bucket/b", "--from", x.from)))
		if err == nil {
			bucket.foxtail(x.T, "restore", "s3://bucket/b", "--keys", "*", "--to", x.to)
		}
		return err
	}},
	{"restore from S3 into a directory", emptyNode, func(*testing.T) string { return "" }, func(x *transfer) error {
		bucket := startFlakyBucket(x.T)
		bucket.foxtail(x.T, "backup", "s3://bucket/b", "--from", x.from)
		n := harness.NewNode(x.T, "restored")
		err := outcome(withBucket(x.viaURL(bucket.url), x.tool("restore", "s3://bucket/b", "--dir", n.Dir)))
		if err == nil {
			startRestored(x.T, n)
			x.to = n.Addr()
		}
		return err
	}},
	{"restore into a cluster", emptyNode, emptyNode, func(x *transfer) error {
		foxtail(x.T, 0, "backup", x.path, "--from", x.from)
		return outcome(x.tool("restore", x.path, "--keys", "*", "--to", x.via(x.to)))
	}},
	{"restore from a cluster", emptyNode, emptyNode, func(x *transfer) error {
		return outcome(x.tool("restore", "--from", x.via(x.from), "--keys", "*", "--to", x.to))
	}},
}

func TestInterruptedTransferEndsWithEqualDataOrFails(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	faults := []struct {
		name, timeout string
		mayFail       bool
		strike        func(*relay)
	}{
		{"no fault", "30s", false, func(*relay) {}},
		{"stall", "3s", true, func(r *relay) { r.stallFor(stallsEverything, 4*time.Second) }},
		{"disconnect", "30s", true, (*relay).disconnect},
	}

	for _, way := range transferWays {
		for _, fault := range faults {
			t.Run(way.name+"/"+fault.name, func(t *testing.T) {
				t.Parallel()
				x := &transfer{T: t, from: way.from(t), to: way.to(t), path: filepath.Join(t.TempDir(), "copy"),
					fault: fault.strike, timeout: fault.timeout}
				x.fill()

				switch err := way.run(x); {
				case !x.hasStruck.Load():
					t.Errorf("the transfer has ended before the fault, with %v", err)
				case err == nil:
					compareData(t, dial(t, x.to), dial(t, x.from))
				case fault.mayFail:
					t.Log(err)
				default:
					t.Error(err)
				}
			})
		}
	}
}

func emptyNode(t *testing.T) (addr string) { return startOne(t).Addr() }

func emptyRedis(t *testing.T) (addr string) {
	addr, _ = redisServer(t)
	return addr
}

// fill writes 100 keys with random values to the source.
func (x *transfer) fill() {
	source := dial(x.T, x.from)
	value := make([]byte, transferBytes/100)
	for i := range 100 {
		rand.Read(value)
		ask(x.T, source, "SET", strconv.Itoa(i), string(value))
	}
}

// via returns the address of a proxy for addr, which injects the transfer's fault after half of the data has passed.
func (x *transfer) via(addr string) string {
	r := startRelay(x.T, addr)
	r.update(func() {
		r.budget = transferBytes / 2
		r.fault = func(r *relay) {
			x.hasStruck.Store(true)
			x.fault(r)
		}
	})
	return r.addr()
}

func (x *transfer) viaURL(url string) string {
	return "http://" + x.via(strings.TrimPrefix(url, "http://"))
}

func (x *transfer) tool(args ...string) *exec.Cmd {
	return child.Command(harness.Binary(x.T), append(args, "--timeout", x.timeout)...)
}

// outcome runs a command, and returns its failure together with its error messages.
func outcome(cmd *exec.Cmd) error {
	var messages bytes.Buffer
	cmd.Stderr = &messages
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w: %s", err, &messages)
	}
	return nil
}

func (x *transfer) createFile() io.Writer {
	file, err := os.Create(x.path)
	if err != nil {
		x.Fatal(err)
	}
	x.Cleanup(func() { file.Close() })
	return file
}

// importAfter runs a command that writes an RDB file to x.path. If the command succeeds, so must the file's import.
func (x *transfer) importAfter(cmd *exec.Cmd) error {
	err := outcome(cmd)
	if err == nil {
		foxtail(x.T, 0, "import", x.path, "--to", x.to)
	}
	return err
}

// verify makes the data of both servers equal, and then runs import --verify between the addresses from and to. If that
// command succeeds, it must have compared every key.
func (x *transfer) verify(from, to string) error {
	foxtail(x.T, 0, "import", x.from, "--to", x.to)

	var report bytes.Buffer
	cmd := x.tool("import", "--verify", from, "--to", to)
	cmd.Stdout = &report
	err := outcome(cmd)
	if err == nil {
		wantTexts(x.T, report.String(), "the same: 100; different: 0")
	}
	return err
}
