package resp

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
)

// Every pair of If-Match and If-None-Match has the outcome of RFC 9110, 13.2.2.
func TestKeyPreconditionsFollowRFC9110(t *testing.T) {
	const tag, other = `"b6acb9d84a38ff74"`, `"0000000000000000"`
	fields := []struct {
		lines        []string
		strong, weak bool // whether the field matches an existing key in each comparison
	}{
		{}, {[]string{"*"}, true, true}, {[]string{tag}, true, true}, {[]string{other}, false, false},
		{[]string{"W/" + tag}, false, true}, {[]string{other + `, "a,b",,` + tag}, true, true},
		{[]string{tag, other}, true, true}, {[]string{other, "W/" + tag}, false, true},
		{[]string{other, `"1111111111111111"`}, false, false}, {[]string{`"*"`}, false, false},
	}
	h := newHarness(t)
	c := h.dialHTTP()
	plain := h.dial()
	check := func(method string, exists, matchFails, noneFails bool, lines []string) {
		before := map[bool]string{true: "$11\r\nHello world\r\n", false: "$-1\r\n"}[exists]
		c.do("DELETE /kv/k", "")
		if exists {
			c.do("PUT /kv/k", "Hello world")
		}
		status, after := "204", map[string]string{"PUT": "$0\r\n\r\n", "DELETE": "$-1\r\n", "GET": before}[method]
		switch {
		case method == "GET" && !exists:
			status = "404"
		case matchFails || noneFails && method != "GET":
			status, after = "412", before
		case noneFails:
			status = "304"
		case method == "GET":
			status = "200"
		}
		c.expect(status+"...", method+" /kv/k", "", lines...)
		plain.expect(after, "GET", "k")
	}
	for _, match := range fields {
		for _, none := range fields {
			var lines []string
			for _, line := range match.lines {
				lines = append(lines, "If-Match: "+line)
			}
			for _, line := range none.lines {
				lines = append(lines, "If-None-Match: "+line)
			}
			lines = append(lines, "If-Unmodified-Since: Sun, 06 Nov 1994 08:49:37 GMT")
			for _, method := range []string{"GET", "PUT", "DELETE"} {
				check(method, true, match.lines != nil && !match.strong, none.weak, lines)
				check(method, false, match.lines != nil, false, lines)
			}
		}
	}
	c.expect("400 ...", "PUT /kv/k", "x", "If-Match: *, "+tag)
	plain.expect("-ERR digest must be exactly 16 hexadecimal characters\r\n", "SET", "k", "v", "IFDIN", "none,")
}

func TestPreconditionsOfOtherPaths(t *testing.T) {
	c := newHarness(t).dialHTTP()
	for _, field := range []string{"If-Match: *", `If-Match: "a"`, "If-None-Match: *", `If-None-Match: "a"`} {
		c.expect("412 ...", "PUT /set/k", "v", field)
		c.expect("412 ...", "POST /", `["SET","k",1]`, field)
		c.expect("412 ...", "POST /pipeline", `[["SET","k",1]]`, field)
		c.expect("412 ...", "POST /multi-exec", `[["SET","k",1]]`, field)
	}
	c.expect("412 ...", "GET /set/k/v", "", "If-None-Match: *")
	c.expect("412 ...", "GET /subscribe/c", "", `If-Match: "a"`)
	c.expect(`200 {"result":null}`, "GET /get/k", "", `If-None-Match: "a"`)
	c.expect("204 ...", "PUT /kv/a", "v")
	c.expect("412 ...", "GET /kv/", "", `If-Match: "a"`)
	c.expect("304 ", "GET /kv/", "", "If-None-Match: *")
	c.expect(`200 {"keys":["a"]}`, "GET /kv/", "", "If-Match: *", `If-None-Match: "a"`)
}

func TestListingOfBinaryKeys(t *testing.T) {
	keys := []string{"", "\x00", "Zm94dGFpbC1rZXk6YQ==", "abcd", "foxtail-key:a", "id\xc3", "id\xc3\xa4", "id\ufffd",
		"id\xffa", "id\xffb", "\xfb\xef\xbe", "\xff"}
	h := newHarness(t)
	c := h.dialHTTP()
	plain := h.dial()
	for _, key := range keys {
		plain.expect("+OK\r\n", "SET", key, "v")
	}
	decode := func(text string) string {
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	list := func(limit int, decodesCursor bool, fields ...string) (got []string) {
		for query := ""; len(got) <= len(keys); {
			var page struct {
				Keys   []string
				Binary map[int]string
				After  *string
			}
			text := c.do(fmt.Sprint("GET /kv/?limit=", limit, query), "", fields...)
			if err := json.Unmarshal([]byte(text[4:]), &page); err != nil {
				t.Fatal(text, err)
			}
			for i, key := range page.Keys {
				if exact, ok := page.Binary[i]; ok {
					key = decode(exact)
				} else if fields != nil {
					key = decode(key)
				}
				got = append(got, key)
			}
			if page.After == nil {
				break
			} else if decodesCursor {
				*page.After = decode(*page.After)
			}
			query = "&after=" + url.QueryEscape(*page.After)
		}
		return got
	}
	for _, limit := range []int{1, 2, 5, 100} {
		for i, got := range [][]string{list(limit, false), list(limit, false, inBase64), list(limit, true, inBase64)} {
			if !slices.Equal(got, keys) {
				t.Errorf("client %d, limit %d: %q", i, limit, got)
			}
		}
	}
}

func TestHTTPSendsAuthChallengeAndDateHeaders(t *testing.T) {
	h := newHarness(t, "--requirepass", "secret")
	for field, offersBasic := range map[string]bool{
		"User-Agent: curl": true, "Sec-Fetch-Site: none": true,
		"Sec-Fetch-Site: cross-site": false, "Origin: null": false,
	} {
		c := h.dialHTTP()
		c.send(webRequest("GET /ping", "", field))
		if got := c.sock.out.String(); strings.Contains(got, "WWW-Authenticate: Basic realm=") != offersBasic ||
			!strings.Contains(got, "WWW-Authenticate: Bearer realm=") {
			t.Errorf("%s: %q", field, got)
		}
	}
	for i, want := range []string{"Tue, 18 May 2100 03:33:20 GMT", "Tue, 18 May 2100 03:33:21 GMT"} {
		h.now.UnixMs = 4_114_294_400_999 + int64(i)
		c := h.dialHTTP()
		c.send("?")
		if !strings.Contains(c.sock.out.String(), "\r\nDate: "+want+"\r\n") {
			t.Errorf("%q", &c.sock.out)
		}
	}
}

func TestHTTPRequestVariantsParseAcrossReads(t *testing.T) {
	const put, pong = "PUT /kv/k HTTP/1.1\r\nHost: x\r\n", `200 {"result":"PONG"}`
	const chunked = put + "Transfer-Encoding: chunked\r\n\r\n"
	const trailers = "A: b\r\nIf-None-Match-Not:\r\n\r\n"
	long := strings.Repeat("a", 32<<10)
	h := newHarness(t, "--client-query-buffer-limit", "1mb")
	for request, want := range map[string]string{
		webRequest("GET HTTP://localhost:1/ping", ""):                 pong,
		webRequest("POST http://[::1]?", `["PING"]`):                  pong,
		webRequest("GET http://fox.example.org/ping", ""):             "403 ...",
		"GET http://x/ping HTTP/1.1\r\nHost: fox.example.org\r\n\r\n": pong,
		webRequest("GET https://localhost/ping", ""):                  "421 ...",
		webRequest("OPTIONS *", ""):                                   "405 ...",
		"\r\n\r\nGET /ping HTTP/1.2\r\nHost:\r\n\r\n":                 pong,
		chunked + "1 ;a=\"b;\"\r\nv\r\n0;c\r\n" + trailers:            "204 ...",
		chunked + "00000000000000000001\r\nv\r\n0\r\n\r\n":            "204 ...",
		chunked + "100001\r\n":                                        "413 ... closes",
		chunked + "ffffffffffffffffff\r\n":                            "413 ... closes",
		chunked + strings.Repeat("1;"+long[:30000]+"\r\nv\r\n", 40):   "413 ... closes",
		put + "Content-Length: 1048577\r\n\r\n":                       "413 ... closes",
		put + "Content-Length: 99999999999999999999\r\n\r\n":          "413 ... closes",
		"GET /" + long:                                       "414 ... closes",
		put + "Content-Encoding: gzip\r\n\r\n":               "415 ... closes",
		put + "Expect: more\r\n\r\n":                         "417 ... closes",
		put + "A: " + long:                                   "431 ... closes",
		chunked + "0\r\n" + strings.Repeat("A: b\r\n", 6000): "431 ... closes",
		put + "Transfer-Encoding: gzip, chunked\r\n\r\n":     "501 ... closes",
		"HEAD /ping HTTP/1.1\r\n\r\n":                        "400  closes",
	} {
		for _, size := range []int{len(request), 1 + len(request)/200} {
			c := h.dialHTTP()
			for piece := range slices.Chunk([]byte(request), size) {
				c.send(string(piece))
			}
			if got := c.response(strings.Fields(request)[0]); !fitsDots(got, want) || c.sock.out.Len() > 0 {
				t.Errorf("%.90q in pieces of %d: %s, and %q", request, size, got, &c.sock.out)
			}
		}
	}
	h.dial().expect("$1\r\nv\r\n", "GET", "k")
}
