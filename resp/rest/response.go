package rest

import (
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/resp/internal/errcode"
)

const (
	typeJSON  = "application/json"
	typeBytes = "application/octet-stream"

	// gatherMax is the size up to which a response body is buffered, so that it can be sent with a Content-Length. It
	// is also the size limit of a small request body.
	gatherMax = 64 << 10
)

// statusOf returns the HTTP status for an error of the server, as opposed to an error of a script. Status 503 is for
// errors with which the server refuses to run a command.
func statusOf(f fault) int {
	switch f {
	case errNoKey:
		return 404
	case errMethod:
		return 405
	case errCondition, errNoTag:
		return 412
	case errTooLarge, errLong:
		return 413
	case errLongTarget:
		return 414
	case errContentCoding:
		return 415
	case errExpect:
		return 417
	case errNeedsTLS:
		return 421
	case errLongHead:
		return 431
	case errTransferCoding:
		return 501
	}

	switch code, _, _ := strings.Cut(string(f), " "); {
	case code == "NOAUTH", code == "WRONGPASS":
		return 401
	case code == "NOPERM", code == "DENIED":
		return 403
	case errcode.Has(code, errcode.Refused):
		return 503
	case errcode.Has(code, errcode.Uncertain):
		return 504
	}

	if f == "ERR max number of clients reached" {
		return 503
	}
	return 400
}

// statusLine returns the status code and reason phrase of a response, followed by any headers that always accompany
// that status.
func statusLine(status int) string {
	switch status {
	case 200:
		return "200 OK\r\n"
	case 204:
		return "204 No Content\r\n"
	case 304:
		return "304 Not Modified\r\n"
	case 401:
		return "401 Unauthorized\r\n"
	case 403:
		return "403 Forbidden\r\n"
	case 404:
		return "404 Not Found\r\n"
	case 405:
		return "405 Method Not Allowed\r\n"
	case 409:
		return "409 Conflict\r\n"
	case 412:
		return "412 Precondition Failed\r\n"
	case 413:
		return "413 Content Too Large\r\n"
	case 414:
		return "414 URI Too Long\r\n"
	case 415:
		return "415 Unsupported Media Type\r\nAccept-Encoding: identity\r\n"
	case 417:
		return "417 Expectation Failed\r\n"
	case 421:
		return "421 Misdirected Request\r\n"
	case 431:
		return "431 Request Header Fields Too Large\r\n"
	case 501:
		return "501 Not Implemented\r\n"
	case 503:
		return "503 Service Unavailable\r\nRetry-After: 1\r\n"
	case 504:
		return "504 Gateway Timeout\r\n"
	}
	return "400 Bad Request\r\n"
}

// response holds the state and the unsent part of an HTTP response.
type response struct {
	isHTTP10  bool // the client speaks HTTP/1.0
	bare      bool // no body is sent, as for a HEAD request
	closes    bool // the connection closes after this response
	crossSite bool // a web page may have sent the request

	status     int    // 0: not known yet
	head, body []byte // head does not include Content-Length or Transfer-Encoding yet
	length     int64  // the total size of the body; negative if it is not known in advance

	begun   bool // the headers have been flushed
	chunked bool
}

// begin starts the response with a status and content type, and discards any earlier content. The caller may append
// further headers to r.head.
func (r *response) begin(status int, contentType string) {
	h := append(append(r.head[:0], "HTTP/1.1 "...), statusLine(status)...)
	if status == 401 {
		if !r.crossSite { // a browser would open a login dialog, for a password that errPage then refuses
			h = append(h, "WWW-Authenticate: Basic realm=\"Foxtail\", charset=\"UTF-8\"\r\n"...)
		}
		h = append(h, "WWW-Authenticate: Bearer realm=\"Foxtail\"\r\n"...)
	}
	if contentType != "" {
		h = append(append(append(h, "Content-Type: "...), contentType...), "\r\n"...)
	}
	r.head = append(h, "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"...)
	r.status = status
	r.length = -1
	r.body = r.body[:0]
}

// flush appends the part of the response that is ready for sending to dst.
func (r *response) flush(dst []byte, complete, isStream bool, s *Site) []byte {
	if !r.begun {
		isGathering := !complete && !isStream && len(r.body) < gatherMax
		if r.status == 0 || isGathering {
			return dst
		}
		dst = r.appendHead(dst, complete, s)
	}

	switch {
	case r.bare:
		// The response has no body, as for a HEAD request.
	case !r.chunked:
		dst = append(dst, r.body...)
	case len(r.body) > 0:
		dst = append(strconv.AppendInt(dst, int64(len(r.body)), 16), "\r\n"...)
		dst = append(append(dst, r.body...), "\r\n"...)
	}
	r.body = r.body[:0]
	if complete && r.chunked && !r.bare {
		dst = append(dst, "0\r\n\r\n"...)
	}
	return dst
}

// appendHead appends the status line and the headers, and chooses the framing of the body. complete says that r.body is
// the whole body.
func (r *response) appendHead(dst []byte, complete bool, s *Site) []byte {
	dst = append(append(dst, r.head...), s.dateField()...)
	s.responses++
	// Upstash libraries send this token back to read their own writes. Foxtail ignores it, because every read sees
	// them.
	dst = strconv.AppendUint(append(dst, "Upstash-Sync-Token: "...), s.responses, 36)
	r.begun = true

	// A negative length means that the size of the body was not known in advance.
	if complete && r.length < 0 {
		r.length = int64(len(r.body))
	}
	switch {
	case r.status == 204 || r.status == 304: // These responses have no body, and so need no framing.
	case r.length >= 0:
		dst = strconv.AppendInt(append(dst, "\r\nContent-Length: "...), r.length, 10)
	case r.isHTTP10:
		// HTTP/1.0 has no chunks, so closing the connection marks the end of the body.
		r.closes = true
	default:
		dst = append(dst, "\r\nTransfer-Encoding: chunked"...)
		r.chunked = true
	}

	if r.closes {
		dst = append(dst, "\r\nConnection: close"...)
	} else if r.isHTTP10 {
		dst = append(dst, "\r\nConnection: keep-alive"...)
	}
	return append(dst, "\r\n\r\n"...)
}
