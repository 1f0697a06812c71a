package acceptance

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/client"
)

// These tests cover routine operations on a node that has replaced a Redis server, and uses that server's directory.

const (
	rdbEnd = "\xff\x00\x00\x00\x00\x00\x00\x00\x00" // the end of an RDB file without a checksum
	// rdbOfRedis is an RDB file in which the key k has the value "redis".
	rdbOfRedis = "REDIS0009\xfa\x08used-mem\x041000\xfe\x00\x00\x01k\x05redis" + rdbEnd
	// rdbWithIndex is an RDB file without keys, in which the search module's record declares one index.
	rdbWithIndex = "REDIS0011\xf7\x81\x7e\xdf\xe2\x9d\xd7\xb1\xd0\x19\x02\x01\x02\x01\x00" + rdbEnd
	// rdbWithTimeSeries is an RDB file with the key sensor, which has the module type TSDB-TYPE.
	rdbWithTimeSeries = "REDIS0011\xfe\x00\x07\x06sensor\x81\x4d\x20\xc1\xf9\x36\x0f\x10\x06\x02\x01\x00" + rdbEnd
)

// putDataFile writes a file into the data directory of a node, and returns its path.
func putDataFile(t *testing.T, n *harness.Node, name, content string) string {
	t.Helper()
	path := filepath.Join(n.Dir, name)
	if err := errors.Join(os.MkdirAll(n.Dir, 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

func setFileTime(t *testing.T, path string, modifiedAt time.Time) {
	t.Helper()
	if err := os.Chtimes(path, modifiedAt, modifiedAt); err != nil {
		t.Fatal(err)
	}
}

func TestShutdownReleasesPortsAndDirectoryBeforeClosingConnection(t *testing.T) {
	t.Parallel()
	n := harness.NewNode(t, "single", "--save", "3600 1", "--shutdown-timeout", "1")
	n.Start()
	n.WaitReady()

	// The shutdown waits for this client, which does not end its transaction.
	other, err := harness.Dial(n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if _, err := other.Do("MULTI"); err != nil {
		t.Fatal(err)
	}

	if reply, err := harness.Ask(n.Addr(), "SHUTDOWN"); !errors.Is(err, io.EOF) {
		t.Fatalf("got %v (%v), want a closed connection", reply, err)
	}

	lock, err := wal.OS.Lock(n.Dir)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	for _, port := range []int{n.Port, n.Bus} {
		listener, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
		if err != nil {
			t.Fatal(err)
		}
		listener.Close()
	}
	if err := n.WaitExit(); err != nil {
		t.Error(err)
	}
}

func TestCrashReportOfADaemonFollowsARenamedLog(t *testing.T) {
	t.Parallel()
	d := newDaemonNode(t)
	d.run(0, "", "--daemonize", "yes")
	awaitFileText(t, d.LogFile, "Ready to accept")
	if err := os.Rename(d.LogFile, d.LogFile+".1"); err != nil {
		t.Fatal(err)
	}
	firstReplyLine(t, "tcp", d.Addr(), "ACL SETUSER rotated")
	awaitFileText(t, d.LogFile, "rotated")

	pid, err := d.pid()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(syscall.Kill(pid, syscall.SIGQUIT), os.Remove(d.pidFile)); err != nil {
		t.Fatal(err)
	}
	awaitFileText(t, d.LogFile, "SIGQUIT")
}

func TestDataOfAMissingModuleStopsEveryStart(t *testing.T) {
	t.Parallel()
	aof := client.AppendCommand(client.AppendCommand(nil, "SET", "k", "1"), "TS.ADD", "sensor", "1", "2")
	for name, content := range map[string]string{"dump.rdb": rdbWithTimeSeries, "appendonly.aof": string(aof)} {
		n := harness.NewNode(t, name, "--loadmodule", "/lib/redistimeseries.so", "--save", "3600 1")
		path := putDataFile(t, n, name, content)
		for range 2 {
			n.Launch()
			if err := n.WaitExit(); err == nil || !strings.Contains(n.Log(), `"sensor"`) {
				t.Errorf("%s: the node ends with %v, want an error that names the key", name, err)
			}
		}

		if got, err := os.ReadFile(path); string(got) != content {
			t.Errorf("%s has changed to %q (%v)", name, got, err)
		}
	}
}

func TestFirstStartWarnsOfOmittedSearchIndexes(t *testing.T) {
	t.Parallel()
	n := harness.NewNode(t, "single")
	putDataFile(t, n, "dump.rdb", rdbWithIndex)
	n.Launch()

	awaitFileText(t, n.LogFile, `WARN msg="import from Redis: the definitions of search indexes (1) were not read`)
	awaitFileText(t, n.LogFile, `INFO msg="import from Redis: keys: 0`)
}

func TestStandInWithoutSavePointsNoticesAReplacedRDBFile(t *testing.T) {
	t.Parallel()
	n := harness.NewNode(t, "single", "--save", "", "--appendonly", "yes")
	n.Exe = filepath.Join(t.TempDir(), "redis-server")
	if err := os.Symlink(harness.Binary(t), n.Exe); err != nil {
		t.Fatal(err)
	}
	n.Start()
	harness.Do(t, n, "SAVE")
	n.Kill()

	// Imitate version 0.10.0, which wrote dump.rdb without recording the save in last-save. The node must not import
	// that file, because the import would bring back deleted keys.
	if err := os.Remove(filepath.Join(n.Dir, "last-save")); err != nil {
		t.Fatal(err)
	}
	n.Start()
	n.WaitReady()
	n.Kill()
	if strings.Contains(n.Log(), "which this node did not write") {
		t.Fatal("the node warns of its own RDB file")
	}

	// Without a recorded save, the age of Redis' file decides: a file that is older than the log only causes a warning.
	path := putDataFile(t, n, "dump.rdb", rdbOfRedis)
	setFileTime(t, path, time.Now().Add(time.Second))
	n.Launch()
	if err := n.WaitExit(); err == nil || !strings.Contains(n.Log(), path+" is newer than the log") {
		t.Fatalf("the node ends with %v, want an error that names the newer file", err)
	}
	setFileTime(t, path, time.Now().AddDate(0, 0, -1))
	n.Start()
	awaitFileText(t, n.LogFile, "which this node did not write")
	harness.Do(t, n, "SAVE")
	n.Kill()

	putDataFile(t, n, "dump.rdb", rdbOfRedis)
	n.Launch()
	if err := n.WaitExit(); err == nil || !strings.Contains(n.Log(), path+" comes from Redis") {
		t.Fatalf("the node ends with %v, want an error that names the file", err)
	}
}

func TestNodeNeverStartsEmptyBesideACompressedFile(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{
		"dump.rdb":       {"--appendonly", "no"},
		"appendonly.aof": {"--appendonly", "yes", "--import-skip-unknown", "yes"},
	} {
		n := harness.NewNode(t, "beside "+name, args...)
		path := putDataFile(t, n, name, "VCS\x01\x01\x00\x01frame")
		for range 2 { // The first attempt must leave nothing that lets the second one start.
			n.Launch()
			if err := n.WaitExit(); err == nil {
				t.Fatalf("%s: the node ends without an error", name)
			}
		}
		if log := n.Log(); !strings.Contains(log, path) || !strings.Contains(log, "compressed as a whole") {
			t.Errorf("the log names neither the file nor its compression: %s", log)
		}
	}
}

func TestForeignRDBFileWarningDependsOnRecordedSave(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	n := harness.NewNode(t, "single", "--save", "", "--appendonly", "yes")
	n.Start()
	harness.Do(t, n, "SAVE")
	n.Kill()
	backup, err := os.ReadFile(filepath.Join(n.Dir, "dump.rdb"))
	if err != nil {
		t.Fatal(err)
	}

	// The operator enables save points after a save that the node did not record.
	withoutSavePoints := n.Args
	n.Args = append(n.Args, "--save", "3600 1")
	n.Start()
	harness.Do(t, n, "SET", "k", "v")
	harness.Do(t, n, "SAVE")
	n.Kill()
	if strings.Contains(n.Log(), "which this node did not write") {
		t.Fatal("the node warns of its own RDB file")
	}

	// The node now runs under the name redis-server, and its recorded RDB file is replaced with one that Foxtail wrote
	// earlier.
	n.Args = withoutSavePoints
	n.Exe = filepath.Join(t.TempDir(), "redis-server")
	if err := os.Symlink(harness.Binary(t), n.Exe); err != nil {
		t.Fatal(err)
	}
	putDataFile(t, n, "dump.rdb", string(backup))
	n.Start()
	awaitFileText(t, n.LogFile, "which this node did not write")
}

func TestNodeNoticesALaterRunOfRedisByTheContentsOfItsFiles(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	n := harness.NewNode(t, "single")
	putNewerFile := func(content string) string {
		path := putDataFile(t, n, "dump.rdb", content)
		setFileTime(t, path, time.Now().Add(2*time.Hour))
		return path
	}

	// A failed import leaves a log, but no data that a newer file could outdate.
	putDataFile(t, n, "dump.rdb", rdbWithTimeSeries)
	n.Launch()
	if err := n.WaitExit(); err == nil {
		t.Fatal("the node has started without a key of the file")
	}

	for _, want := range []string{"redis", "foxtail"} {
		putNewerFile(rdbOfRedis)
		n.Start()
		n.WaitReady()
		if got := harness.Do(t, n, "GETSET", "k", "foxtail"); got != want {
			t.Fatalf("the key has the value %q, want %q", got, want)
		}
		n.Kill()
	}

	path := putNewerFile(strings.Replace(rdbOfRedis, "\x05redis", "\x06friday", 1))
	n.Launch()
	if err := n.WaitExit(); err == nil || !strings.Contains(n.Log(), path+" is newer than the log") {
		t.Fatalf("the node ends with %v, want an error that names the file", err)
	}
}

func TestReplacedRDBFileStopsOnlyAStandInForRedis(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	n := harness.NewNode(t, "single", "--save", "3600 1")
	standIn := filepath.Join(t.TempDir(), "redis-server")
	if err := os.Symlink(harness.Binary(t), standIn); err != nil {
		t.Fatal(err)
	}
	expect := func(program, want string) {
		t.Helper()
		n.Exe = program
		n.Start()
		n.WaitReady()
		if got := harness.Do(t, n, "GETSET", "k", "foxtail"); got != want {
			t.Fatalf("the key has the value %q, want %q", got, want)
		}
	}

	// Until the node's first save, the RDB file that it has imported does not count as a replaced file.
	putDataFile(t, n, "dump.rdb", rdbOfRedis)
	expect(standIn, "redis")
	n.Kill()
	expect(standIn, "foxtail")
	awaitFileText(t, n.LogFile, "which this node did not write")
	harness.Do(t, n, "SAVE")
	n.Kill()

	path := putDataFile(t, n, "dump.rdb", rdbOfRedis)
	n.Launch()
	if err := n.WaitExit(); err == nil || !strings.Contains(n.Log(), path+" comes from Redis") {
		t.Fatalf("the node ends with %v, want an error that names the file", err)
	}
	expect(harness.Binary(t), "foxtail")
	n.Kill()

	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	aof := putDataFile(t, n, "appendonly.aof", rdbOfRedis)
	n.Launch()
	if err := n.WaitExit(); err == nil || !strings.Contains(n.Log(), aof+" is newer than the log") {
		t.Fatalf("the node ends with %v, want an error that names the new AOF", err)
	}

	// An AOF that is older than the log only causes a warning.
	setFileTime(t, aof, time.Now().AddDate(0, 0, -1))
	expect(standIn, "foxtail")
	awaitFileText(t, n.LogFile, `Redis loads outdated data" path=`+aof)
}
