package backup

import (
	"context"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	s3PauseFirst  = 25 * time.Millisecond // before the second try; it doubles with each one
	s3PauseMost   = 3 * time.Second
	s3DialAtFirst = 2 * time.Second // for a server that has never replied: its address may be wrong
)

// retry makes a request, and makes it again while it fails in a way that passes. The library's own retries are off:
// they end after a few seconds, and leave out replies that break off and the question for a bucket's region.
func (s *s3Store) retry(ctx context.Context, request func(*minio.Core) error) error {
	var failedAt time.Time
	for pause := s3PauseFirst; ; pause = min(2*pause, s3PauseMost) {
		err := s.try(ctx, request)
		if err == nil || s3Code(err) != "" {
			s.known.Store(true)
		}
		if err == nil || ctx.Err() != nil || !isPassing(err) {
			return err
		}
		if failedAt.IsZero() {
			failedAt = time.Now()
		}
		limit := s.patience
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" && !s.known.Load() {
			limit = min(limit, s3DialAtFirst)
		}
		if time.Since(failedAt) > limit {
			return fmt.Errorf("%w (tried again for %v)", err, limit)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w (after: %v)", context.Cause(ctx), err)
		case <-time.After(pause/2 + rand.N(pause/2)):
		}
	}
}

// try makes a request, and once more at once if the server wants another region, or a newer login.
func (s *s3Store) try(ctx context.Context, request func(*minio.Core) error) error {
	send := func() error {
		if err := s.login.refresh(ctx); err != nil {
			return err
		}
		return request(s.client.Load())
	}
	err := send()
	reply, _ := errors.AsType[minio.ErrorResponse](err)
	if reply.StatusCode == http.StatusMovedPermanently || slices.Contains(regionCodes, reply.Code) {
		if err := s.setRegion(reply.Region); err != nil {
			return err
		}
		return send()
	}
	if isLoginRefused(err) && (!isRetained(err) || s.login.tried.Load() != nil) {
		s.login.isStale.Store(true)
		if strings.Contains(reply.Code, "Token") {
			return send()
		}
	}
	return err
}

var regionCodes = []string{"AuthorizationHeaderMalformed", "InvalidRegion", "InvalidRegionName"}

func isLoginRefused(err error) bool {
	reply, _ := errors.AsType[minio.ErrorResponse](err)
	return reply.StatusCode == http.StatusForbidden || reply.StatusCode == http.StatusUnauthorized ||
		strings.Contains(reply.Code, "Token") // ExpiredToken, InvalidToken, TokenRefreshRequired
}

// retentionWords finds a retention in an error. Servers have no common code for it.
var retentionWords = regexp.MustCompile(`(?i)retention|object.?lock|\bWORM\b|immutab|legal.?hold|\blocked\b`)

// isRetained reports whether a server refuses to remove or replace an object because it is to be kept. Some say no more
// than AccessDenied, and so does a policy that forbids it.
func isRetained(err error) bool {
	reply, _ := errors.AsType[minio.ErrorResponse](err)
	return reply.Code == minio.AccessDenied ||
		reply.StatusCode/100 == 4 && retentionWords.MatchString(reply.Code+" "+reply.Message)
}

// s3Code returns the code of an error that the server has replied with, or nothing.
func s3Code(err error) string {
	reply, _ := errors.AsType[minio.ErrorResponse](err)
	return reply.Code
}

// passingCodes are errors that pass whatever their status: the end of an upload fails with 200.
var passingCodes = []string{
	"SlowDown", "SlowDownRead", "SlowDownWrite", "Throttling", "ThrottlingException", "RequestLimitExceeded",
	"RequestThrottled", "InternalError", "ServiceUnavailable", "RequestTimeout", "OperationAborted", "IncompleteBody",
	"BadDigest",
}

// isPassing reports whether a request that has failed may succeed if it is made again.
func isPassing(err error) bool {
	if reply, ok := errors.AsType[minio.ErrorResponse](err); ok {
		status := reply.StatusCode
		return status >= 500 && status != http.StatusNotImplemented || status == http.StatusRequestTimeout ||
			status == http.StatusTooManyRequests || slices.Contains(passingCodes, reply.Code)
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok || errors.Is(err, http.ErrSchemeMismatch) {
		return false
	}
	_, ofNetwork := errors.AsType[net.Error](err)
	_, ofXML := errors.AsType[*xml.SyntaxError](err)
	return ofNetwork || ofXML || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF)
}
