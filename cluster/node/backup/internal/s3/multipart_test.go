package s3

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/minio/minio-go/v7"

	"github.com/laurocaetano/foxtail/cluster/node/backup/internal/s3/s3test"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestS3AbortsOnlyItsAbandonedUploads(t *testing.T) {
	clock := gofakes3.FixedTimeSource(time.Now().Add(-30 * time.Hour))
	s := storeBehind(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "-000000000004-") { // This upload has no parts.
			w.WriteHeader(http.StatusNoContent)
			return
		}
		if r.Method == http.MethodGet { // List uploads in short pages, and include those in subdirectories.
			q := r.URL.Query()
			q.Set("max-uploads", "2")
			q.Del("delimiter")
			r.URL.RawQuery = q.Encode()
		}
		s3.ServeHTTP(w, r)
	}, gofakes3.WithTimeSource(clock), gofakes3.WithTimeSkewLimit(0))
	c, ctx := s.client.Load(), t.Context()
	name := func(index uint64) string { return fmt.Sprintf("ours-%012d-file", index) }
	ids := map[string]string{}
	begin := func(keys ...string) {
		for _, key := range keys {
			id, err := c.NewMultipartUpload(ctx, "bucket", key, minio.PutObjectOptions{})
			ids[key] = id
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	send := func(key string, n int) {
		if _, err := s.sendPart(ctx, key, ids[key], n, []byte("part")); err != nil {
			t.Fatal(err)
		}
	}
	left := func() (keys []string) {
		for u := range c.ListIncompleteUploads(ctx, "bucket", "", true) {
			keys = append(keys, u.Key)
		}
		return slices.Sorted(slices.Values(keys))
	}
	slow, young, killed := "x/"+name(1), "x/"+name(2), "x/"+name(3)
	others := []string{"x/a film", "x/below/" + name(1), "xy/" + name(1)}
	begin(append(others, slow, killed, "x/"+name(4))...)
	send(slow, 1)
	send(killed, 1)
	clock.Advance(29 * time.Hour)
	send(slow, 2)
	begin(young)
	if _, err := s.List(ctx, ""); err != nil || len(left()) != 7 {
		t.Errorf("after a list: %q, %v", left(), err)
	}
	if err := s.Write(ctx, name(5), strings.NewReader("x"), 1); err != nil {
		t.Fatal(err)
	}
	if want := slices.Sorted(slices.Values(append(others, slow, young))); !slices.Equal(left(), want) {
		t.Errorf("left %q\nwant %q", left(), want)
	}
}

// The bucket has an object lock: it requires checksums, refuses to overwrite or delete objects, and does not allow
// listing uploads. Writes must still succeed, with one warning for each restriction.
func TestS3BucketWithObjectLockAcceptsBackups(t *testing.T) {
	tier.Medium(t)
	var has sync.Map
	s := storeBehind(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		q := r.URL.Query()
		switch {
		case r.Method == http.MethodPut && r.Header.Get("Content-MD5") == "":
			s3test.ReplyError(w, r, http.StatusBadRequest, "InvalidRequest", "Content-MD5 is required with Object Lock")
		case r.Method == http.MethodGet && q.Has("uploads"), r.Method == http.MethodDelete && r.URL.Path[10] == 'a':
			s3test.ReplyError(w, r, http.StatusForbidden, "AccessDenied", "Access Denied")
		case r.Method == http.MethodDelete && r.URL.Path[10] == 'b':
			s3test.ReplyError(w, r, http.StatusBadRequest, "InvalidRequest",
				"Object is WORM protected and cannot be overwritten")
		case r.Method == http.MethodDelete:
			s3test.ReplyError(w, r, http.StatusNotFound, "NoSuchBucket", "The bucket does not exist")
		case r.Method == http.MethodPut && !q.Has("uploadId"):
			if _, is := has.LoadOrStore(r.URL.Path, true); is {
				s3test.ReplyError(w, r, http.StatusConflict, "ObjectLockedByBucketPolicy", "The object is locked")
				return
			}
			fallthrough
		default:
			s3.ServeHTTP(w, r)
		}
	})
	var said bytes.Buffer
	s.Log = slog.New(slog.NewTextHandler(&said, nil))
	write := func(name string, size int) error {
		return s.Write(t.Context(), name, bytes.NewReader(make([]byte, size)), int64(size))
	}
	for i, err := range []error{write("a", 1), write("a", 1), write("b", wholeBytesMax+1)} {
		if err != nil {
			t.Errorf("step %d: %v", i, err)
		}
	}
	if a, b := s.Remove(t.Context(), "a"), s.Remove(t.Context(), "b"); a != ErrKept || b != ErrKept {
		t.Errorf("files that stay: %v, %v", a, b)
	}
	if err := s.Remove(t.Context(), "c"); write("a", 2) == nil || err == nil || err == ErrKept {
		t.Error("another error is taken for a retention")
	}
	for _, warning := range []string{"s3:ListBucketMultipartUploads", "NOT removed"} {
		if strings.Count(said.String(), warning) != 1 {
			t.Errorf("not once %q in:\n%s", warning, &said)
		}
	}
}
