package load

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
)

// HTTPRequest returns a request with the fields that @upstash/redis sends on Node.js. line is a method and a path.
func HTTPRequest(line, token string, body []byte) []byte {
	const fields = "host: 127.0.0.1\r\nconnection: keep-alive\r\nContent-Type: application/json\r\n" +
		"Upstash-Telemetry-Runtime: node@v20.20.2\r\nUpstash-Telemetry-Platform: unknown\r\n" +
		"Upstash-Telemetry-Sdk: @upstash/redis@v1.41.1\r\nupstash-sync-token: 1a\r\naccept: */*\r\n" +
		"accept-language: *\r\nsec-fetch-mode: cors\r\nuser-agent: node\r\npragma: no-cache\r\n" +
		"cache-control: no-cache\r\naccept-encoding: gzip, deflate\r\n"
	return fmt.Appendf(nil, "%s HTTP/1.1\r\n%sauthorization: Bearer %s\r\ncontent-length: %d\r\n\r\n%s",
		line, fields, token, len(body), body)
}

// Exchange is a connection that sends RESP or HTTP requests and discards the responses.
type Exchange struct {
	net.Conn
	in *bufio.Reader
}

// DialExchanges opens n connections.
func DialExchanges(ctx context.Context, n int, addr string) (all []Exchange, closeAllOf func(), err error) {
	conns, err := dial(ctx, n, addr)
	for _, c := range conns {
		all = append(all, Exchange{c, bufio.NewReaderSize(c, 1<<10)})
	}
	stop := context.AfterFunc(ctx, func() { closeAll(conns) })
	return all, func() { stop(); closeAll(conns) }, err
}

// Do sends an encoded RESP or HTTP request, and reads and discards the response. A RESP error or an HTTP status other
// than 2xx is returned as an error. An HTTP body is read only if it has a Content-Length.
func (e Exchange) Do(request []byte) error {
	if _, err := e.Write(request); err != nil {
		return err
	}
	// A RESP request is an array, and anything else is HTTP.
	if request[0] == '*' {
		return Reader{e.in}.Skip()
	}

	size := 0
	for first := true; ; first = false {
		line, err := e.in.ReadSlice('\n')
		switch length, isLength := bytes.CutPrefix(line, []byte("Content-Length: ")); {
		case err != nil:
			return err
		case first && !bytes.HasPrefix(line, []byte("HTTP/1.1 2")):
			return fmt.Errorf("the response is %q", line)
		case isLength:
			if size, err = strconv.Atoi(string(bytes.TrimSpace(length))); err != nil {
				return err
			}
		case len(line) == len("\r\n"):
			// An empty line ends the headers.
			_, err = io.CopyN(io.Discard, e.in, int64(size))
			return err
		}
	}
}

// Repeat sends request repeatedly on every connection, without pipelining, until l.Requests requests are done in
// total.
func (l Closed) Repeat(conns []Exchange, request []byte) (Result, error) {
	l.Clients, l.Pipeline = len(conns), 1
	return l.perClient(func(i int) func() error { return func() error { return conns[i].Do(request) } })
}
