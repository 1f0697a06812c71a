package backup

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/backup/internal/seal"
)

// The node is a follower, because each node must find its key at the next start.
func TestArchiveReportsAKeyFileThatLacksItsKey(t *testing.T) {
	used, other := newTestKey(t), newTestKey(t)
	place := withKeys(t, t.TempDir(), used)
	path := place.KeyFile
	save := func(text string) func() error {
		return func() error { return errors.Join(os.RemoveAll(path), os.WriteFile(path, []byte(text), 0o600)) }
	}

	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		follows := func(context.Context) bool { return false }
		a, err := NewArchive(nil, place, "", follows, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		go a.Run(t.Context())

		for _, c := range []struct {
			change func() error
			want   string
		}{
			{save("# pasted\n " + used.line + " \n"), ""},
			{save(other.line), path + " has only other keys"},
			{save(other.line + "\n" + used.line), ""}, // A rotation has begun.
			{save(used.line[:len(used.line)-1]), path + " is not a valid key file"},
			{func() error { return os.Remove(path) }, path + " cannot be read: no such file or directory"},
			{func() error { return os.Mkdir(path, 0o700) }, path + " cannot be read: is a directory"},
			{save(used.line), ""},
		} {
			if err := c.change(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(3 * keyCheckPause)
			synctest.Wait()
			if got := a.KeyFileTrouble(); got != c.want || a.KeyID != used.id {
				t.Errorf("got %q and the key %s, want %q and %s", got, a.KeyID, c.want, used.id)
			}
		}
		if got := strings.Count(log.String(), "no longer has the archive's key"); got != 4 {
			t.Errorf("the log has %d errors, want one for each change:\n%s", got, &log)
		}
	})
}

// The file is on a file server that is down, so the node could not start again.
func TestKeyFileThatHangsIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		responds := make(chan struct{})
		w := &keyWatch{path: "/k", id: "1a", readKeys: func(string) ([]*seal.Key, error) {
			<-responds
			return []*seal.Key{{ID: "1a"}}, nil
		}}
		go w.run(t.Context(), slog.New(slog.DiscardHandler))
		expectAfter := func(pause time.Duration, want string) {
			t.Helper()
			time.Sleep(pause)
			synctest.Wait()
			if got := w.currentTrouble(); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}

		expectAfter(keyReadTimeout, "")
		expectAfter(keyCheckPause, "/k does not respond")
		close(responds)
		expectAfter(0, "")
		expectAfter(2*keyReadTimeout, "")
	})
}
