package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// init restricts S3 connections to loopback addresses, so that no bug in a test or in the code can reach AWS or an
// instance metadata service.
func init() {
	dial := s3Dial
	s3Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if host, _, _ := net.SplitHostPort(addr); !net.ParseIP(host).IsLoopback() {
			panic("a test wants to reach " + addr)
		}
		return dial(ctx, network, addr)
	}
}

// setAWS clears all AWS environment variables and hides the AWS configuration files. It then sets test credentials, and
// the given pairs of names and values.
func setAWS(t *testing.T, pairs ...string) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true") // A concurrent lookup must never find the metadata service enabled.
	for _, pair := range os.Environ() {
		name, _, _ := strings.Cut(pair, "=")
		if strings.HasPrefix(name, "AWS_") && name != "AWS_EC2_METADATA_DISABLED" {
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

// s3Front intercepts the requests to a fake S3 server, and may pass them on to s3.
type s3Front func(w http.ResponseWriter, r *http.Request, s3 http.Handler)

// newBucket returns an unstarted fake S3 server that has a bucket named "bucket".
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

// storeBehind starts a fake S3 server whose requests pass through front, and returns the store s3://bucket/x on it.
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

func handOn(w http.ResponseWriter, r *http.Request, s3 http.Handler) { s3.ServeHTTP(w, r) }

// textFile writes text to a new temporary file, and returns the file's path.
func textFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// pager serves the listings of a fake S3 server in small pages, and with the faults of real servers.
type pager struct {
	size       int  // the number of keys in a page
	isUnsorted bool // the keys come in descending order
	// before, if set, runs before each page is built. Its argument counts the requests for pages, from 1. A slow
	// listing lets the bucket change here.
	before func(request int) pageFault
	// omits, if set, hides a key from the reply to a request.
	omits func(request int, key string) bool

	requests atomic.Int32
}

type pageFault int

const (
	noFault       pageFault = iota
	pageIsRefused           // the reply is SlowDown
	pageIsShort             // the reply is an error with the status 200
	pageIsHTML              // the reply is the web page of a proxy
	pageRepeats             // the next token is another spelling of the present one
	pageIsEmpty             // the page has no key, and the next token is the present one
)

type listedPage struct {
	XMLName               xml.Name `xml:"ListBucketResult"`
	IsTruncated           bool
	NextContinuationToken string
	Contents              []listedKey
}

type listedKey struct {
	Key  string
	Size int64
}

// serve is an s3Front. A token is the last key of the previous page, a space, and any text.
func (p *pager) serve(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
	if !r.URL.Query().Has("list-type") {
		s3.ServeHTTP(w, r)
		return
	}
	request, fault := int(p.requests.Add(1)), noFault
	if p.before != nil {
		fault = p.before(request)
	}

	whole := httptest.NewRecorder()
	s3.ServeHTTP(whole, httptest.NewRequest(http.MethodGet, "/bucket?list-type=2", nil))
	var page listedPage
	if err := xml.Unmarshal(whole.Body.Bytes(), &page); err != nil {
		panic(err)
	}
	if p.isUnsorted {
		slices.Reverse(page.Contents)
	}
	after, _, _ := strings.Cut(r.URL.Query().Get("continuation-token"), " ")
	rest := slices.DeleteFunc(page.Contents, func(k listedKey) bool {
		isPassed := after != "" && (k.Key == after || k.Key < after != p.isUnsorted)
		isOmitted := p.omits != nil && p.omits(request, k.Key)
		return isPassed || isOmitted || !strings.HasPrefix(k.Key, r.URL.Query().Get("prefix"))
	})
	page.Contents = rest[:min(len(rest), p.size)]
	if len(rest) > p.size {
		page.IsTruncated, page.NextContinuationToken = true, rest[p.size-1].Key+" "
	}

	switch fault {
	case pageIsRefused:
		replyS3(w, r, http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate.")
		return
	case pageIsShort:
		replyS3(w, r, http.StatusOK, "InternalError", "Please try again.")
		return
	case pageIsHTML:
		fmt.Fprint(w, "<html><body>Please log in.</body></html>")
		return
	case pageRepeats:
		page.IsTruncated, page.NextContinuationToken = true, fmt.Sprint(after, " ", request)
	case pageIsEmpty:
		page.IsTruncated, page.NextContinuationToken, page.Contents = true, after+" ", nil
	}
	xml.NewEncoder(w).Encode(page)
}
