package backup

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// setAWS leaves of AWS' variables and files only these pairs of names and values, and a login. What is left to
// defaults can't reach another machine.
func setAWS(t *testing.T, pairs ...string) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	none := filepath.Join(t.TempDir(), "none")
	pairs = append([]string{"AWS_CONFIG_FILE", none, "AWS_SHARED_CREDENTIALS_FILE", none,
		"AWS_EC2_METADATA_DISABLED", "true", "AWS_ACCESS_KEY_ID", "key", "AWS_SECRET_ACCESS_KEY", "secret"}, pairs...)
	for i := 0; i < len(pairs); i += 2 {
		t.Setenv(pairs[i], pairs[i+1])
	}
}

// s3Front gets the requests to a server of S3, and may hand them on.
type s3Front func(w http.ResponseWriter, r *http.Request, s3 http.Handler)

// newBucket returns a server, not started yet, with the bucket "bucket".
func newBucket(t *testing.T, front s3Front, options ...gofakes3.Option) *httptest.Server {
	backend := s3mem.New()
	if err := backend.CreateBucket("bucket"); err != nil {
		t.Fatal(err)
	}
	s3 := gofakes3.New(backend, options...).Server()
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { front(w, r, s3) }))
	t.Cleanup(s.Close)
	return s
}

// storeBehind returns s3://bucket/x of a new server.
func storeBehind(t *testing.T, front s3Front, options ...gofakes3.Option) *s3Store {
	server := newBucket(t, front, options...)
	server.Start()
	setAWS(t, "AWS_ENDPOINT_URL", server.URL)
	return mustOpenS3(t)
}

func mustOpenS3(t *testing.T) *s3Store {
	t.Helper()
	s, err := openS3("bucket/x")
	if err != nil {
		t.Fatal(err)
	}
	return s.(*s3Store)
}

func replyS3(w http.ResponseWriter, r *http.Request, status int, code, message string) {
	io.Copy(io.Discard, r.Body)
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

// useS3 writes, lists, reads and removes a file.
func useS3(t *testing.T, s *s3Store, size int) {
	t.Helper()
	data, name := make([]byte, size), fmt.Sprint(size)
	rand.Read(data)
	if err := s.Write(t.Context(), name, bytes.NewBuffer(data), int64(size)); err != nil {
		t.Fatal(err)
	}
	if list, err := s.List(t.Context()); err != nil || len(list) != 1 || list[0] != (Stored{name, int64(size)}) {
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

func TestEachRequestToS3IsTriedAgain(t *testing.T) {
	faults := map[string]s3Front{
		"SlowDown": func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
			replyS3(w, r, http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate.")
		},
		"a proxy": func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
			http.Error(w, "<html>", http.StatusBadGateway)
		},
		"no reply": func(_ http.ResponseWriter, r *http.Request, s3 http.Handler) {
			s3.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		},
		"half a reply": func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
			whole := httptest.NewRecorder()
			s3.ServeHTTP(whole, r)
			for name, values := range whole.Header() {
				w.Header()[name] = values
			}
			w.WriteHeader(whole.Code)
			w.Write(whole.Body.Bytes()[:min(whole.Body.Len()/2, 1000)])
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		},
		"an error with 200": func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
			if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") {
				replyS3(w, r, http.StatusOK, "InternalError", "Please try again.")
				return
			}
			s3.ServeHTTP(w, r)
		},
	}
	var using sync.WaitGroup
	defer using.Wait()
	for name, fault := range faults {
		var seen sync.Map
		storeBehind(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
			count, _ := seen.LoadOrStore(r.Method+r.RequestURI, new(atomic.Int32))
			if count.(*atomic.Int32).Add(1) <= 2 {
				fault(w, r, s3)
				return
			}
			s3.ServeHTTP(w, r)
		})
		for _, size := range []int{100, s3WholeMost + 1} {
			s := mustOpenS3(t)
			s.prefix = fmt.Sprint(size, "/")
			using.Go(func() { t.Run(fmt.Sprint(name, size), func(t *testing.T) { useS3(t, s, size) }) })
		}
	}
}

func TestS3GivesUp(t *testing.T) {
	var status, puts atomic.Int32
	s := storeBehind(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
		if r.Method != http.MethodPut {
			s3.ServeHTTP(w, r)
			return
		}
		puts.Add(1)
		replyS3(w, r, int(status.Load()), "Code", "not now")
	})
	s.patience = 100 * time.Millisecond
	status.Store(http.StatusForbidden)
	if err := s.Write(t.Context(), "f", strings.NewReader("x"), 1); err == nil || puts.Load() != 1 {
		t.Errorf("%v, after %d requests", err, puts.Load())
	}
	status.Store(http.StatusServiceUnavailable)
	err := s.Write(t.Context(), "f", strings.NewReader("x"), 1)
	if want := "s3://bucket/x/f: not now (tried again for 100ms)"; fmt.Sprint(err) != want || puts.Load() < 3 {
		t.Errorf("%v, after %d requests", err, puts.Load())
	}
}

// A snapshot may turn out to be damaged after its last byte.
func TestS3WritesOnlyWhatEndsWell(t *testing.T) {
	s := storeBehind(t, func(w http.ResponseWriter, r *http.Request, s3 http.Handler) { s3.ServeHTTP(w, r) })
	damage := errors.New("damaged")
	for _, size := range []int64{10, 3 * s3PartBytes} {
		from := io.MultiReader(io.LimitReader(zeros{}, size), iotest.ErrReader(damage))
		if err := s.Write(t.Context(), "f", from, size); !errors.Is(err, damage) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
	for _, size := range []int64{9, 11} {
		if err := s.Write(t.Context(), "f", io.LimitReader(zeros{}, 10), size); err == nil {
			t.Errorf("10 bytes are written as %d", size)
		}
	}
	if err := s.Write(t.Context(), "unknown", io.LimitReader(zeros{}, 10), -1); err != nil {
		t.Error(err)
	}
	if list, err := s.List(t.Context()); len(list) != 1 || list[0] != (Stored{"unknown", 10}) {
		t.Errorf("%v, %v", list, err)
	}
	if left, err := s.client.ListMultipartUploads(t.Context(), "bucket", "", "", "", "", 0); len(left.Uploads) != 0 {
		t.Errorf("%v, %v", left.Uploads, err)
	}
}
