package redisfiles

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestRecordIsSavedOnceTheDirectoryIsWritable(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data") // Like a full disk, the missing directory makes Save fail.
	dump := entry{dataPlace, "dump.rdb", "mark"}
	synctest.Test(t, func(t *testing.T) {
		go Record{[]entry{dump}}.SaveWhenPossible(t.Context(), dir)
		synctest.Sleep(time.Minute)
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		synctest.Sleep(saveRetryPeriod)
		if saved, state := readRecord(dir); state != recordOriginal || !saved.lists(dump) {
			t.Errorf("the record is %v in state %d, want an original record of %v", saved, state, dump)
		}
	})
}

func TestAttemptsToSaveTheRecordEndWithTheNode(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "missing")
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		Record{}.SaveWhenPossible(ctx, dir)
		if took := time.Since(began); took != time.Minute {
			t.Errorf("the attempts have ended after %v, want 1m", took)
		}
	})
}
