// Package s3test provides a fake S3 server with the faults of real servers.
package s3test

import (
	"context"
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

// Dialer opens a network connection.
type Dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// LoopbackOnly restricts a dialer to loopback addresses, so that no bug in a test or in the code can reach AWS or an
// instance metadata service.
func LoopbackOnly(dial Dialer) Dialer {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if host, _, _ := net.SplitHostPort(addr); !net.ParseIP(host).IsLoopback() {
			panic("a test wants to reach " + addr)
		}
		return dial(ctx, network, addr)
	}
}

// SetAWS clears all AWS environment variables and hides the AWS configuration files. It then sets test credentials, and
// the given pairs of names and values.
func SetAWS(t *testing.T, pairs ...string) {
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

// Front intercepts the requests to a fake S3 server, and may pass them on to s3.
type Front func(w http.ResponseWriter, r *http.Request, s3 http.Handler)

// NewBucket returns an unstarted fake S3 server that has a bucket named "bucket".
func NewBucket(t *testing.T, front Front, options ...gofakes3.Option) *httptest.Server {
	backend := s3mem.New()
	if err := backend.CreateBucket("bucket"); err != nil {
		t.Fatal(err)
	}
	s3 := gofakes3.New(backend, options...).Server()
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { front(w, r, s3) }))
	t.Cleanup(s.Close)
	return s
}

// ReplyError answers a request with an error.
func ReplyError(w http.ResponseWriter, r *http.Request, status int, code, message string) {
	io.Copy(io.Discard, r.Body)
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

// Pager serves the listings of a fake S3 server in small pages, and with the faults of real servers.
type Pager struct {
	Size       int  // the number of keys in a page
	IsUnsorted bool // the keys come in descending order
	// Before, if set, runs before each page is built. Its argument counts the requests for pages, from 1. A slow
	// listing lets the bucket change here.
	Before func(request int) PageFault
	// Omits, if set, hides a key from the reply to a request.
	Omits func(request int, key string) bool

	Requests atomic.Int32
}

// PageFault is a wrong reply to the request for a page of a listing.
type PageFault int

const (
	NoFault       PageFault = iota
	PageIsRefused           // the reply is SlowDown
	PageIsShort             // the reply is an error with the status 200
	PageIsHTML              // the reply is the web page of a proxy
	PageRepeats             // the next token is another spelling of the present one
	PageIsEmpty             // the page has no key, and the next token is the present one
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

// Serve is a Front. A token is the last key of the previous page, a space, and any text.
func (p *Pager) Serve(w http.ResponseWriter, r *http.Request, s3 http.Handler) {
	if !r.URL.Query().Has("list-type") {
		s3.ServeHTTP(w, r)
		return
	}
	request, fault := int(p.Requests.Add(1)), NoFault
	if p.Before != nil {
		fault = p.Before(request)
	}

	whole := httptest.NewRecorder()
	s3.ServeHTTP(whole, httptest.NewRequest(http.MethodGet, "/bucket?list-type=2", nil))
	var page listedPage
	if err := xml.Unmarshal(whole.Body.Bytes(), &page); err != nil {
		panic(err)
	}
	if p.IsUnsorted {
		slices.Reverse(page.Contents)
	}
	after, _, _ := strings.Cut(r.URL.Query().Get("continuation-token"), " ")
	rest := slices.DeleteFunc(page.Contents, func(k listedKey) bool {
		isPassed := after != "" && (k.Key == after || k.Key < after != p.IsUnsorted)
		isOmitted := p.Omits != nil && p.Omits(request, k.Key)
		return isPassed || isOmitted || !strings.HasPrefix(k.Key, r.URL.Query().Get("prefix"))
	})
	page.Contents = rest[:min(len(rest), p.Size)]
	if len(rest) > p.Size {
		page.IsTruncated, page.NextContinuationToken = true, rest[p.Size-1].Key+" "
	}

	switch fault {
	case PageIsRefused:
		ReplyError(w, r, http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate.")
		return
	case PageIsShort:
		ReplyError(w, r, http.StatusOK, "InternalError", "Please try again.")
		return
	case PageIsHTML:
		fmt.Fprint(w, "<html><body>Please log in.</body></html>")
		return
	case PageRepeats:
		page.IsTruncated, page.NextContinuationToken = true, fmt.Sprint(after, " ", request)
	case PageIsEmpty:
		page.IsTruncated, page.NextContinuationToken, page.Contents = true, after+" ", nil
	}
	xml.NewEncoder(w).Encode(page)
}

// Start starts a fake S3 server whose requests pass through front, and points the AWS variables at that server.
func Start(t *testing.T, front Front, options ...gofakes3.Option) {
	server := NewBucket(t, front, options...)
	server.Start()
	SetAWS(t, "AWS_ENDPOINT_URL", server.URL)
}
