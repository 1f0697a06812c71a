package load

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
)

// Etcd runs the tests "set" and "get" against etcd, as linearizable calls of its
// gRPC interface. These are HTTP/2 requests without TLS, all on one connection, as
// etcd's clients make them.
func (l Closed) Etcd(ctx context.Context) (Result, error) {
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: protocols}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport}
	url := "http://" + l.Addr + map[string]string{"set": "/etcdserverpb.KV/Put", "get": "/etcdserverpb.KV/Range"}[l.Test]
	return l.perClient(func(int) func() error {
		rnd := newRand()
		return func() error { return call(ctx, client, url, l.etcdMessage(rnd)) }
	})
}

// etcdMessage encodes a PutRequest or RangeRequest for a random key, including the five-byte gRPC header. Protobuf
// field 1 is the key, and field 2 of a PutRequest is the value.
func (l Closed) etcdMessage(rnd *rand.Rand) []byte {
	m := make([]byte, 5, 64+l.Size)
	m = fmt.Appendf(append(m, 1<<3|2, 16), "key:%012d", rnd.IntN(l.Keys))
	if l.Test == "set" {
		m = binary.AppendUvarint(append(m, 2<<3|2), uint64(l.Size))
		m = append(m, bytes.Repeat([]byte("x"), l.Size)...)
	}
	binary.BigEndian.PutUint32(m[1:], uint32(len(m)-5))
	return m
}

// call makes a unary gRPC call with an encoded message, and discards the response. It fails unless the status is 0
// (OK).
func call(ctx context.Context, client *http.Client, url string, message []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(message))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/grpc")
	req.Header.Set("TE", "trailers")
	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if _, err := io.Copy(io.Discard, res.Body); err != nil {
		return err
	}

	// A gRPC response without a body may have its status in the headers instead of the trailers.
	status, text := res.Trailer.Get("Grpc-Status"), res.Trailer.Get("Grpc-Message")
	if status == "" {
		status, text = res.Header.Get("Grpc-Status"), res.Header.Get("Grpc-Message")
	}
	if status != "0" {
		return fmt.Errorf("etcd: status %q %s", status, text)
	}
	return nil
}
