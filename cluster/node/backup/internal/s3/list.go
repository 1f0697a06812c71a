package s3

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

// pageRepeatsMax is how often a listing may return to one page. Beyond that, the listing runs in a circle.
const pageRepeatsMax = 1

// List lists the files whose names start with prefix. Each page is retried by itself, with its continuation token, so a
// listing may take any time, and the server may return the names in any order.
func (s *Store) List(ctx context.Context, prefix string) (files []Object, err error) {
	visits := map[string]int{}
	for token := ""; ; {
		page, err := s.listPage(ctx, prefix, token)
		if err != nil {
			return nil, s.explain("", err)
		}
		for _, o := range page.Contents {
			if name := strings.TrimPrefix(o.Key, s.prefix); name != "" && !strings.HasSuffix(name, "/") {
				files = append(files, Object{name, o.Size})
			}
		}
		if !page.IsTruncated {
			break
		}

		token = page.NextContinuationToken
		position := token
		if n := len(page.Contents); n > 0 { // A server may give the same page another token each time.
			position = page.Contents[n-1].Key
		}
		if visits[position] > pageRepeatsMax {
			return nil, s.explain("", errors.New("the server repeats a page of the listing"))
		}
		visits[position]++
	}

	// Pruning would take a repeated name for an older snapshot, and would delete the only one.
	slices.SortFunc(files, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(files, func(a, b Object) bool { return a.Name == b.Name }), nil
}

// listPage returns the page with the given continuation token, or the first page if the token is empty.
func (s *Store) listPage(ctx context.Context, prefix, token string) (page minio.ListBucketV2Result, err error) {
	err = s.retry(ctx, func(c *minio.Core) error {
		// The library takes no context for a single page. An abandoned request ends with the idle timeout.
		var reply minio.ListBucketV2Result
		done := make(chan error, 1)
		go func() {
			var err error
			reply, err = c.ListObjectsV2(s.bucket, s.prefix+prefix, "", token, "/", 0)
			done <- err
		}()

		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-done:
			page = reply
			return err
		}
	})
	return page, err
}

// pageCheck is an http.RoundTripper that gives an error status to a reply to a listing that is no page. A server can
// send an error with the status 200, and the library would take any such document for an empty last page.
type pageCheck struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (c pageCheck) RoundTrip(r *http.Request) (*http.Response, error) {
	reply, err := c.next.RoundTrip(r)
	if err != nil || reply.StatusCode != http.StatusOK || !r.URL.Query().Has("list-type") {
		return reply, err
	}

	body, err := io.ReadAll(reply.Body)
	if err = errors.Join(err, reply.Body.Close()); err != nil {
		return nil, err
	}
	reply.Body = io.NopCloser(bytes.NewReader(body))
	if !isPage(body) {
		reply.StatusCode, reply.Status = http.StatusBadGateway, "the reply is no page of a listing"
	}
	return reply, nil
}

// isPage reports whether the root element of a document is that of a listing. Servers differ in the element's name,
// which is usually ListBucketResult.
func isPage(document []byte) bool {
	for d := xml.NewDecoder(bytes.NewReader(document)); ; {
		token, err := d.Token()
		if err != nil {
			return false
		}
		if root, ok := token.(xml.StartElement); ok {
			return strings.HasPrefix(root.Name.Local, "List")
		}
	}
}
