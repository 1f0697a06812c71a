package logqueue

import (
	"fmt"
	"log/slog"
	"slices"
	"syscall"
	"testing"
	"time"
)

func TestBlockedOutputKeepsTheNewestLinesAndCountsTheRest(t *testing.T) {
	const total = 50_000
	resume := make(chan struct{})
	var written []string
	dropped := 0
	q := New(func(_ slog.Level, line []byte) error {
		<-resume
		written = append(written, string(line))
		return nil
	}, func(n int) error {
		dropped += n
		return nil
	})
	for i := range total {
		q.Add(slog.LevelInfo, fmt.Appendf(nil, "%06d", i))
	}
	if q.Flush(time.Millisecond) {
		t.Error("Flush reports success while the output is blocked")
	}
	close(resume)
	if !q.Flush(time.Minute) {
		t.Fatal("the queue is not written after the output has resumed")
	}
	if len(written)+dropped != total || len(written) > bytesMax/lineOverhead {
		t.Errorf("%d lines written and %d reported as dropped, of %d", len(written), dropped, total)
	}
	if last := written[len(written)-1]; !slices.IsSorted(written) || last != "049999" {
		t.Errorf("the lines are out of order, or end with %s", last)
	}
}

func TestRefusedLinesAreReportedWhenTheOutputWorksAgain(t *testing.T) {
	var fault error = syscall.EPIPE
	var written []string
	write := func(_ slog.Level, line []byte) error {
		if fault == nil {
			written = append(written, string(line))
		}
		return fault
	}
	q := New(write, func(n int) error { return write(slog.LevelWarn, fmt.Appendf(nil, "dropped %d", n)) })
	for _, text := range []string{"a", "b", "c", "d"} {
		if text == "c" {
			fault = nil
		}
		q.Add(slog.LevelInfo, []byte(text))
		q.Flush(time.Minute)
	}
	if want := []string{"dropped 2", "c", "d"}; !slices.Equal(written, want) {
		t.Errorf("got %q, want %q", written, want)
	}
}
