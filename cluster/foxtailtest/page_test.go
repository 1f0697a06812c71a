//go:build integration

package foxtailtest_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/laurocaetano/foxtail/cluster/foxtailtest"
)

func TestSessionExpires(t *testing.T) {
	srv := foxtailtest.Start(t) // listens on a free port, and stops with the test
	rdb := redis.NewClient(&redis.Options{Addr: srv.Addr()})
	rdb.Set(t.Context(), "session", "fox", time.Hour)
	srv.FastForward(time.Hour)                   // no sleep
	err := rdb.Get(t.Context(), "session").Err() // redis.Nil: the key has expired
	if err != redis.Nil {
		t.Errorf("got %v, want no such key", err)
	}
}

func TestSurvivesFailover(t *testing.T) {
	srv := foxtailtest.StartCluster(t, 3)
	old := srv.Leader()
	redis.NewClient(&redis.Options{Addr: old.Addr()}).Set(t.Context(), "order", "paid", 0)
	old.Kill()
	rdb := redis.NewClient(&redis.Options{Addr: srv.Leader().Addr()})
	if got := rdb.Get(t.Context(), "order").Val(); got != "paid" {
		t.Errorf("got %q", got)
	}
	old.Restart() // at the same address
}

// The Go code of the manual's page is in this file, which compiles and passes.
func TestManualExamplesMatchTestedCode(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	here := words(read("page_test.go"))
	const page = "../../docs/develop/testing.md"
	programs := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read(page), -1)
	if len(programs) != 2 {
		t.Errorf("%s has %d Go programs, want 2", page, len(programs))
	}
	for _, m := range programs {
		code := regexp.MustCompile(`(?s)import \(.*?\)`).ReplaceAllString(m[1], "")
		if !strings.Contains(here, words(code)) {
			t.Errorf("%s has code that is not tested:\n%s", page, code)
		}
	}
}
