package s3

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/laurocaetano/foxtail/cluster/node/backup/internal/s3/s3test"
)

func init() { Dial = s3test.LoopbackOnly(Dial) }

// storeBehind starts a fake S3 server whose requests pass through front, and returns the store s3://bucket/x on it.
func storeBehind(t *testing.T, front s3test.Front, options ...gofakes3.Option) *Store {
	s3test.Start(t, front, options...)
	return mustOpenS3(t)
}

func mustOpenS3(t *testing.T) *Store {
	t.Helper()
	s, err := Open("bucket/x", func(name string) bool { return strings.HasPrefix(name, "ours-") })
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// useS3 writes, lists, reads and removes a file.
func useS3(t *testing.T, s *Store, size int) {
	t.Helper()
	data, name := make([]byte, size), fmt.Sprint(size)
	rand.Read(data)
	if err := s.Write(t.Context(), name, bytes.NewBuffer(data), int64(size)); err != nil {
		t.Fatal(err)
	}
	if list, err := s.List(t.Context(), ""); err != nil || len(list) != 1 || list[0] != (Object{name, int64(size)}) {
		t.Fatalf("%v, %v", list, err)
	}
	r, err := s.Open(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, data) {
		t.Fatalf("%d of %d bytes, %v", len(got), size, err)
	}
	if err := s.Remove(t.Context(), name); err != nil {
		t.Fatal(err)
	}
}

func handOn(w http.ResponseWriter, r *http.Request, s3 http.Handler) { s3.ServeHTTP(w, r) }

// textFile writes text to a new temporary file, and returns the file's path.
func textFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
