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
	srv := foxtailtest.Start(t) // on a free port; it ends with the test
	rdb := redis.NewClient(&redis.Options{Addr: srv.Addr()})
	rdb.Set(t.Context(), "session", "fox", time.Hour)
	srv.FastForward(time.Hour)                   // no sleep
	err := rdb.Get(t.Context(), "session").Err() // redis.Nil: it has expired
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

// The Go code of the pages is in this file, which compiles and passes.
func TestPagesAreTrue(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	here := words(read("page_test.go"))
	for page, want := range map[string]int{"README.md": 2, "../../README.md": 1} {
		found := 0
		for _, m := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read(page), -1) {
			if !strings.Contains(m[1], "foxtailtest.") {
				continue
			}
			found++
			code := regexp.MustCompile(`(?s)import \(.*?\)`).ReplaceAllString(m[1], "")
			if !strings.Contains(here, words(code)) {
				t.Errorf("%s has code that is not tested:\n%s", page, code)
			}
		}
		if found != want {
			t.Errorf("%s has %d programs, want %d", page, found, want)
		}
	}
}
