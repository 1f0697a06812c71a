package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// s3Store is the objects of a bucket whose keys begin with a prefix. S3 shows an object only when it is complete.
type s3Store struct {
	client         *minio.Core
	bucket, prefix string
	patience       time.Duration // for how long a request is tried again
	known          atomic.Bool   // the server has replied once: its address is right
}

const s3Scheme = "s3://"

// openS3 returns the store BUCKET/PREFIX. Address, region and login come from where AWS' own tools look for them.
func openS3(name string) (s Store, err error) {
	bucket, prefix, _ := strings.Cut(name, "/")
	if bucket == "" {
		return nil, errors.New("s3:// lacks the name of a bucket")
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	endpoint := &url.URL{Scheme: "https", Host: "s3.amazonaws.com"}
	for _, variable := range []string{"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"} {
		if text := os.Getenv(variable); text != "" {
			if endpoint, err = url.Parse(text); err != nil || endpoint.Host == "" {
				return nil, fmt.Errorf("%s is no URL: %q", variable, text)
			}
			break
		}
	}
	region := os.Getenv("AWS_REGION")
	if region == "" {
		region = os.Getenv("AWS_DEFAULT_REGION")
	}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Secure: endpoint.Scheme == "https", Region: region, MaxRetries: 1,
		Creds: credentials.NewChainCredentials([]credentials.Provider{
			&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}, &credentials.IAM{Client: http.DefaultClient},
		}),
	})
	if err != nil {
		return nil, fmt.Errorf("%s%s: %w", s3Scheme, name, err)
	}
	return &s3Store{client: client, bucket: bucket, prefix: prefix, patience: patience}, nil
}

func (s *s3Store) String() string {
	return s3Scheme + s.bucket + "/" + strings.TrimSuffix(s.prefix, "/")
}

// explain names the object of an error, and marks one that is missing.
func (s *s3Store) explain(name string, err error) error {
	if err == nil {
		return nil
	}
	if s3Code(err) == minio.NoSuchKey {
		err = fs.ErrNotExist
	}
	return fmt.Errorf("%s%s/%s%s: %w", s3Scheme, s.bucket, s.prefix, name, err)
}

// List implements Store.
func (s *s3Store) List(ctx context.Context) (files []Stored, err error) {
	last := "" // another try goes on after this key
	err = s.retry(ctx, func(c *minio.Core) error {
		after := last
		for o := range c.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix, StartAfter: after}) {
			if o.Err != nil {
				return o.Err
			}
			name := strings.TrimPrefix(o.Key, s.prefix)
			if name != "" && !strings.HasSuffix(name, "/") && o.Key > after {
				files, last = append(files, Stored{name, o.Size}), o.Key
			}
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, s.explain("", err)
	}
	return files, nil
}

// Remove implements Store.
func (s *s3Store) Remove(ctx context.Context, name string) error {
	err := s.retry(ctx, func(c *minio.Core) error {
		return c.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{})
	})
	if s3Code(err) == minio.NoSuchKey { // some servers say so, as after a try whose reply was lost
		return nil
	}
	return s.explain(name, err)
}

// Open implements Store.
func (s *s3Store) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	o := &s3Object{ctx: ctx, s: s, name: name}
	if err := s.retry(ctx, o.connect); err != nil {
		return nil, s.explain(name, err)
	}
	return o, nil
}

// s3Object reads an object. If the connection breaks, it goes on where it was.
type s3Object struct {
	ctx  context.Context
	s    *s3Store
	name string
	body io.ReadCloser // nil: there is no connection
	off  int64
}

func (o *s3Object) connect(c *minio.Core) error {
	var opt minio.GetObjectOptions
	if o.off > 0 {
		if err := opt.SetRange(o.off, 0); err != nil {
			return err
		}
	}
	body, _, _, err := c.GetObject(o.ctx, o.s.bucket, o.s.prefix+o.name, opt)
	if err == nil {
		o.body = body
	}
	return err
}

// Read implements io.Reader.
func (o *s3Object) Read(p []byte) (n int, err error) {
	ended := false
	err = o.s.retry(o.ctx, func(c *minio.Core) (err error) {
		if o.body == nil {
			if err := o.connect(c); err != nil {
				return err
			}
		}
		n, err = o.body.Read(p)
		o.off += int64(n)
		if ended = err == io.EOF; err == nil || ended {
			return nil
		}
		if o.Close(); n > 0 { // the next call connects again
			return nil
		}
		return err
	})
	if ended {
		return n, io.EOF
	}
	return n, o.s.explain(o.name, err)
}

// Close implements io.Closer.
func (o *s3Object) Close() (err error) {
	if o.body != nil {
		err, o.body = o.body.Close(), nil
	}
	return err
}
