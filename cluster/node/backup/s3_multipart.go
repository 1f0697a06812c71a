package backup

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	s3CleanPause = time.Hour
	s3CleanTime  = 5 * time.Second // a write waits for it; what is left is for the next time
)

// rateLimit lets something happen once in a while. It may be used on any goroutine.
type rateLimit struct{ nextMs atomic.Int64 }

// isDue reports true to one caller, and then false for a pause.
func (s *rateLimit) isDue(pause time.Duration) bool {
	now, next := time.Now(), s.nextMs.Load()
	return now.UnixMilli() >= next && s.nextMs.CompareAndSwap(next, now.Add(pause).UnixMilli())
}

// clean removes the parts that killed processes have left: they cost money, and no list of objects shows them. A backup
// is as good without that, so a failure is only a warning.
func (s *s3Store) clean(ctx context.Context) {
	if !s.cleaning.isDue(s3CleanPause) {
		return
	}
	limited, cancel := context.WithTimeout(ctx, s3CleanTime)
	defer cancel()
	if err := s.abortAbandoned(limited); err != nil && ctx.Err() == nil && s.cleanWarning.isDue(unfinishedMost) {
		s.log.Warn("unfinished uploads can't be removed: allow s3:ListBucketMultipartUploads, "+
			"s3:ListMultipartUploadParts and s3:AbortMultipartUpload", "place", s.String(), "error", err)
	}
}

// abortAbandoned aborts the uploads of this store's files that have got no part for a day.
func (s *s3Store) abortAbandoned(ctx context.Context) error {
	since := time.Now().Add(-unfinishedMost)
	for key, id := "", ""; ; {
		var page minio.ListMultipartUploadsResult
		err := s.retry(ctx, func(c *minio.Core) (err error) {
			page, err = c.ListMultipartUploads(ctx, s.bucket, s.prefix, key, id, "/", 0)
			return err
		})
		if s3Code(err) == minio.NoSuchUpload { // as some servers say that there is none
			return nil
		} else if err != nil {
			return err
		}
		for _, u := range page.Uploads {
			name, isBelow := strings.CutPrefix(u.Key, s.prefix)
			_, isOurs := parseName(Stored{Name: name})
			if !isBelow || !isOurs || strings.Contains(name, "/") || u.Initiated.After(since) {
				continue
			}
			last, err := s.lastActive(ctx, u)
			if err == nil && !last.IsZero() && last.Before(since) {
				err = s.abort(ctx, u.Key, u.UploadID)
			}
			if err != nil && s3Code(err) != minio.NoSuchUpload {
				return err
			}
		}
		if !page.IsTruncated || page.NextKeyMarker == key && page.NextUploadIDMarker == id {
			return nil
		}
		key, id = page.NextKeyMarker, page.NextUploadIDMarker
	}
}

// lastActive returns when an upload has begun, or got its newest part. It is zero if the server tells no times.
func (s *s3Store) lastActive(ctx context.Context, u minio.ObjectMultipartInfo) (last time.Time, err error) {
	last = u.Initiated
	for after := 0; ; {
		var page minio.ListObjectPartsResult
		err := s.retry(ctx, func(c *minio.Core) (err error) {
			page, err = c.ListObjectParts(ctx, s.bucket, u.Key, u.UploadID, after, 1000)
			if minio.ToErrorResponse(err).StatusCode == http.StatusNoContent { // it has no parts
				return nil
			}
			return err
		})
		for _, p := range page.ObjectParts {
			if p.LastModified.After(last) {
				last = p.LastModified
			}
		}
		if err != nil || !page.IsTruncated || page.NextPartNumberMarker <= after {
			return last, err
		}
		after = page.NextPartNumberMarker
	}
}
