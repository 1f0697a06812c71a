package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/bench/report"
)

// headlines are the rows of README's table, each with the recorded rows that its cells show.
var headlines = [][]string{
	{"**against Valkey**, in memory: GET; SET", "valkey/GET", "valkey/SET"},
	{"the same where io_uring is forbidden, as in most containers",
		"valkey/without io_uring: GET", "valkey/without io_uring: SET"},
	{"**against redis-server**, in memory: GET; SET", "memory/GET", "memory/SET"},
	{"SET, every write on disk, both", "fsync/one node: SET"},
	{"the same on three nodes, against one redis-server", "fsync/three nodes, at the leader: SET"},
	{"SET on three nodes, in memory", "three/SET"},
	{"GET at the leader of three nodes", "reads/at the leader: GET"},
}

func TestHeadlinesAreThoseOfTheRecordedRun(t *testing.T) {
	readme, recorded := readPage(t, "../README.md"), readPage(t, "results/"+report.TableFile)
	measured, group := map[string]string{}, ""
	for line := range strings.SplitSeq(recorded, "\n") {
		if name, ok := strings.CutPrefix(line, "### "); ok {
			group = name
		} else if cells := strings.Split(line, "|"); len(cells) > 4 {
			measured[group+"/"+strings.TrimSpace(cells[1])] = strings.TrimSpace(cells[4])
		}
	}
	table := "| requests in a pipeline | 1 | 16 | 64 |\n|---|---|---|---|\n"
	for _, h := range headlines {
		table += "| " + h[0]
		for _, pipeline := range []string{" P1", " P16", " P64"} {
			var figures []string
			for _, row := range h[1:] {
				if figure, ok := measured[row+pipeline]; ok { // new keys have no P1
					figures = append(figures, figure)
				}
			}
			table += " | " + strings.Join(figures, "; ")
		}
		table += " |\n"
	}
	facts := regexp.MustCompile(`- (.*, \d+ cores),.*\n- Redis server v=(\S+).*Valkey server v=(\S+)`).
		FindStringSubmatch(recorded)
	if facts == nil {
		t.Fatal("the recorded run does not name its processor, its redis-server and its Valkey")
	}
	const bytes = "bytes/bytes a key at 5M keys, "
	for _, want := range []string{
		table + "\n", facts[1], "redis-server " + facts[2], "Valkey " + facts[3],
		"loaded " + measured["valkey/SET of new keys P64"] + " times as fast as by Valkey and " +
			measured["memory/SET of new keys P64"],
		"take " + measured[bytes+"in order"] + " to " + measured[bytes+"30 % with a deadline"] + " of",
		"waits for " + measured["failover/outage of a client, median of 30 kills"] + " (median of 30)",
	} {
		if !strings.Contains(readme, want) {
			t.Errorf("README.md must say:\n%s", want)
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

func TestMigrationHasBothNames(t *testing.T) {
	for run, want := range map[string]string{
		"^migration$": "migration", "^moving$": "migration", "movingfaults": "migrationfaults",
	} {
		i := slices.IndexFunc(measurements, func(m measurement) bool { return m.matches(regexp.MustCompile(run)) })
		if i < 0 || measurements[i].name != want {
			t.Errorf("-run %s does not choose %s", run, want)
		}
	}
}
