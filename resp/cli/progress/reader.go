package progress

import (
	"context"
	"io"
)

// Reader returns a reader that counts the bytes of from as work of the current step.
func Reader(ctx context.Context, from io.Reader) io.Reader { return reader{ctx, from} }

type reader struct {
	ctx  context.Context
	from io.Reader
}

func (r reader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	Add(r.ctx, n)
	return n, err
}
