package node

import (
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestFailedHandshakesAreLoggedAtABoundedRate(t *testing.T) {
	var out strings.Builder
	now := time.Unix(1_700_000_000, 0)
	h := newHandshakeLog(slog.New(slog.NewTextHandler(&out, nil)))
	h.now = func() time.Time { return now }

	for range 100 {
		h.note("6380", "client", "reason")
	}
	h.note("26379", "client", "reason")
	now = now.Add(handshakeLogPause)
	h.note("6380", "client", "reason")

	want := []string{
		"port=6380 client=client because=reason omitted_failures=0",
		"port=26379 client=client because=reason omitted_failures=0",
		"port=6380 client=client because=reason omitted_failures=99",
	}
	if got := regexp.MustCompile(`port=.*`).FindAllString(out.String(), -1); !slices.Equal(got, want) {
		t.Errorf("the log has %q, want %q", got, want)
	}
}
