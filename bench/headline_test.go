package main

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const benchmarkPage = "../docs/reference/benchmarks.md"

// headlines lists the rows of the page's throughput table, each with the name of its rows in the recorded run.
var headlines = []struct{ test, against, recorded string }{
	{"GET, in memory", "Valkey", "valkey/GET"},
	{"SET, in memory", "Valkey", "valkey/SET"},
	{"GET, in memory, without io_uring", "Valkey", "valkey/without io_uring: GET"},
	{"SET, in memory, without io_uring", "Valkey", "valkey/without io_uring: SET"},
	{"GET, in memory", "redis-server", "memory/GET"},
	{"SET, in memory", "redis-server", "memory/SET"},
	{"SET, durable", "redis-server", "fsync/one node: SET"},
	{"SET, durable, at the leader of three nodes", "redis-server", "fsync/three nodes, at the leader: SET"},
	{"SET, durable, at a follower of three nodes", "redis-server", "fsync/three nodes, at a follower: SET"},
	{"SET, in memory, three nodes", "redis-server", "three/SET"},
	{"GET at the leader of three nodes", "redis-server", "reads/at the leader: GET"},
	{"GET at a follower of three nodes", "redis-server", "reads/at a follower: GET"},
}

func TestHeadlinesAreThoseOfTheRecordedRun(t *testing.T) {
	page, recorded := readPage(t, benchmarkPage), readPage(t, "results/table.txt")
	measured, rates, group := map[string]string{}, map[string]string{}, ""
	for line := range strings.SplitSeq(recorded, "\n") {
		if name, ok := strings.CutPrefix(line, "### "); ok {
			group = name
		} else if cells := strings.Split(line, "|"); len(cells) > 7 {
			row := group + "/" + strings.TrimSpace(cells[1])
			measured[row] = strings.TrimSpace(cells[4])
			rates[row], _, _ = strings.Cut(strings.TrimSpace(cells[7]), ",")
		}
	}
	table := "|---|\n"
	for _, h := range headlines {
		table += "| " + h.test + " | " + h.against
		for _, pipeline := range []string{" P1", " P16", " P64"} {
			table += " | " + measured[h.recorded+pipeline] + " (" + rates[h.recorded+pipeline] + ")"
		}
		table += " |\n"
	}
	facts := regexp.MustCompile(`- (.*), (\d+ cores),.*\n- Redis server v=(\S+).*Valkey server v=(\S+)`).
		FindStringSubmatch(recorded)
	if facts == nil {
		t.Fatal("the recorded run does not name its processor, its redis-server and its Valkey")
	}
	const bytes = "bytes/bytes a key at 5M keys, "
	for _, want := range []string{
		table + "\n", facts[2] + " of an " + facts[1], "redis-server " + facts[3], "Valkey " + facts[4],
		measured["valkey/SET of new keys P64"] + " against Valkey, " + measured["memory/SET of new keys P64"],
		"take " + measured[bytes+"in order"] + " to " + measured[bytes+"30 % with a deadline"] + " of",
		"waits for " + measured["failover/outage of a client, median of 30 kills"] + " (median of 30)",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("%s must say:\n%s", benchmarkPage, want)
		}
	}
	large := regexp.MustCompile(`\| SET in memory, requests per CPU second \| (\S+) \| (\S+) \|`).
		FindStringSubmatch(page)
	if large == nil {
		t.Fatalf("%s has no row for SET of large values", benchmarkPage)
	}
	readme := readPage(t, "../README.md")
	for _, want := range []string{
		measured["valkey/GET P1"] + " (GET) and " + measured["valkey/SET P1"] + " (SET)",
		measured["valkey/GET P64"] + " and " + measured["valkey/SET P64"],
		measured["fsync/three nodes, at the leader: SET P1"] + " (SET",
		large[1] + " at 100 kB and " + large[2] + " at 1 MB",
		measured["failover/outage of a client, median of 30 kills"] + " (median of 30)",
	} {
		if !strings.Contains(readme, want) {
			t.Errorf("README.md must say: %s", want)
		}
	}
}

func readPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestMovingIsAnAliasForMigration(t *testing.T) {
	for run, want := range map[string]string{
		"^migration$": "migration", "^moving$": "migration", "movingfaults": "migrationfaults",
	} {
		i := slices.IndexFunc(measurements, func(m measurement) bool { return m.matches(regexp.MustCompile(run)) })
		if i < 0 || measurements[i].name != want {
			t.Errorf("-run %s does not choose %s", run, want)
		}
	}
}

func TestReadmeHasTheRecordedSummaryOfEveryCommand(t *testing.T) {
	recorded, err := os.ReadFile("results/" + everythingFile)
	readme := readPage(t, "../README.md")
	if errors.Is(err, fs.ErrNotExist) && !strings.Contains(readme, "geometric mean") {
		t.Skip("no run is recorded, and README.md has no figure")
	}
	summary := regexp.MustCompile(`(?s)Redis server v=8\.8\..*\ngeometric mean (\S+) of (\d+) rows;.* worst (\S+):`).
		FindStringSubmatch(string(recorded))
	if summary == nil || strings.Contains(string(recorded), "FAILED") || strings.Contains(string(recorded), "skipped") {
		t.Fatalf("results/%s is not a complete run against Redis 8.8 (%v)", everythingFile, err)
	}
	for _, want := range []string{
		summary[2] + " workloads", "geometric mean is " + summary[1], "the worst is " + summary[3],
	} {
		if !strings.Contains(readme, want) {
			t.Errorf("README.md must say: %s", want)
		}
	}
}
