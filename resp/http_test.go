package resp

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/rest"
)

// webClient is an HTTP client of the rest-port listener.
type webClient struct {
	h            *harness
	front        *rest.Front
	sock         *stubSocket
	bytesPerTurn int // the bytes that the client reads in each turn; 0 means unlimited
}

func (h *harness) dialHTTP() *webClient {
	sock := newSocket()
	return &webClient{h: h, front: AcceptHTTP(h.srv, sock), sock: sock}
}

// turn runs one iteration of the event loop, and reports whether work remains.
func (c *webClient) turn() (busy bool) {
	h := c.h
	s := c.sock
	h.srv.Begin(h.now)
	if c.bytesPerTurn > 0 {
		s.writeCapacity = c.bytesPerTurn
	}
	if s.wantsWrite && s.writeCapacity != 0 && !s.closed {
		c.front.Writable()
	}
	if s.wantsRead && (len(s.in) > 0 || s.eof) && !s.closed {
		c.front.Readable()
	}
	h.turn()
	return len(h.srv.clients.flushQueue) > 0 || h.srv.writes.batch.Len() > 0 && h.rep.completesAtOnce ||
		h.srv.beforeFlush.Due() <= h.now.Mono || h.srv.writes.nextProposalAt() <= h.now.Mono ||
		h.srv.gate.Holds(flow.Users) > 0 && !h.withholdsProofs ||
		!s.closed &&
			(s.wantsRead && (len(s.in) > 0 || s.eof) || s.wantsWrite && (s.writeCapacity != 0 || c.bytesPerTurn > 0))
}

func (c *webClient) send(text string) {
	c.h.t.Helper()
	c.sock.in = append(c.sock.in, text...)
	for turns := 0; c.turn(); turns++ {
		if turns == 100_000 {
			c.h.t.Fatal("the server does not come to rest")
		}
	}
}

// webRequest returns an HTTP request with the request line "METHOD TARGET", the body and the header fields.
func webRequest(line, body string, fields ...string) string {
	if body != "" {
		fields = append(fields, fmt.Sprint("Content-Length: ", len(body)))
	}
	return line + " HTTP/1.1\r\nHost: localhost\r\n" + strings.Join(append(fields, ""), "\r\n") + "\r\n" + body
}

// response parses the next HTTP response, and returns its status, its body and selected header fields as one string.
func (c *webClient) response(method string) string {
	c.h.t.Helper()
	in := bufio.NewReader(&c.sock.out)
	r, err := http.ReadResponse(in, &http.Request{Method: method})
	if err != nil {
		return "no response"
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		c.h.t.Fatal(err)
	}
	left, _ := io.ReadAll(in)
	c.sock.out.Write(left)
	text := fmt.Sprintf("%d %s", r.StatusCode, body)
	for _, name := range []string{"Etag", "Ttl", "Allow", "Retry-After"} {
		if v := r.Header.Get(name); v != "" {
			text += " " + name + "=" + v
		}
	}
	if r.Close {
		text += " closes"
	}
	return text
}

func (c *webClient) do(line, body string, fields ...string) string {
	c.h.t.Helper()
	c.send(webRequest(line, body, fields...))
	return c.response(strings.Fields(line)[0])
}

// expect sends a request and compares the response with want, in which "..." matches any text.
func (c *webClient) expect(want, line, body string, fields ...string) {
	c.h.t.Helper()
	if got := c.do(line, body, fields...); !matchesPattern(got, want) {
		c.h.t.Errorf("%s %.80s %q:\n got %.400s\nwant %.400s", line, body, fields, got, want)
	}
}

func matchesPattern(got, want string) bool {
	before, after, dots := strings.Cut(want, "...")
	return got == want || dots && strings.HasPrefix(got, before) && strings.HasSuffix(got, after)
}

const base64Header = "Upstash-Encoding: base64"

func TestHTTPServesUpstashProtocol(t *testing.T) {
	c := newHarness(t).dialHTTP()
	c.expect(`200 {"result":"OK"}`, "POST /", `["SET", "a", 1.50]`)
	c.expect(`200 {"result":"1.50"}`, "POST /", ` ["GET","a"] `)
	c.expect(`200 {"result":5}`, "POST /", `["RPUSH","l",true,null,{"a": ["]"]},"\u00e4\ud83e\udd8a\n\"",""]`)
	c.expect(`200 {"result":["true","null","{\"a\": [\"]\"]}","ä🦊\n\"",""]}`, "GET /lrange/l/0/-1", "")
	c.expect(`200 {"result":["MS41MA==",null]}`, "GET /mget/a/none", "", base64Header)
	c.expect(`200 {"result":"OK"}`, "POST /set/a%2Fb+c?EX=100&NX", "\xff\x00", base64Header)
	c.expect("200 {\"result\":\"\ufffd\\u0000\"}", "GET /get/a%2fb+c", "")
	c.expect(`200 {"result":100}`, "GET /ttl/a%2fb+c", "")
	c.expect(`200 `, "HEAD /get/a", "")
	c.expect(`200 {"result":"OK"}`, "PUT /set/empty", "")
	c.expect(`200 {"result":"UE9ORw=="}`, "GET /ping", "", base64Header)
	c.expect(`200 {"result":[[],["T0s=",{"error":"NO good"}],-1]}`, "POST /",
		`["EVAL","return {{}, {{ok='OK'}, {err='NO good'}}, -1}",0]`, base64Header)
	c.expect("200 $4\r\n1.50\r\n", "GET /get/a", "", "Upstash-Response-Format: resp2")
	c.expect("400 -WRONGTYPE...", "GET /get/l", "", "Upstash-Response-Format: resp2")
	c.expect(`400 {"error":"WRONGTYPE Operation...value"}`, "GET /get/l", "")
	c.expect(`400 {"error":"ERR unknown command 'post'..."}`, "GET /post", "")
	c.expect(`400 {"error":"ERR no such key"}`, "GET /rename/none/b", "")
	c.expect(`405 ... Allow=GET, HEAD, POST, PUT`, "OPTIONS /", "")

	c.expect(`200 [{"result":1},{"error":"ERR value is not an integer or out of range"},{"result":["1"]}]`,
		"POST /pipeline", `[["INCR","n"],["INCR","a"],["MGET","n"]]`)
	c.expect("200 :2\r\n+PONG\r\n", "POST /pipeline", `[["INCR","n"],["PING"]]`, "Upstash-Response-Format: resp2")
	c.expect(`200 [{"result":3},{"error":"WRONGTYPE..."},{"result":"OK"},{"result":["Mw=="]}]`,
		"POST /multi-exec", `[["INCR","n"],["INCR","l"],["SET","b",1],["MGET","n"]]`, base64Header)
	c.expect(`400 {"error":"ERR wrong number of arguments for 'get' command"}`,
		"POST /multi-exec", `[["INCR","n"],["GET"],["NONE"]]`)
	c.expect(`400 {"error":"ERR EXEC is not allowed inside a transaction"}`,
		"POST /multi-exec", `[["INCR","n"],["exec"],["INCR","n"]]`)
	for _, body := range []string{``, `[]`, `[[]]`, `["INCR","n"]`, `[["INCR","n"],]`, `[["INCR","n"]] 1`,
		`[["INCR",n]]`} {
		c.expect(`400 {"error":"ERR ...`, "POST /pipeline", body)
	}
	c.expect(`200 {"result":"3"}`, "GET /get/n", "")
}

// A proxy or serverless platform may send the requests of several users over one connection, so no request may leave
// session state behind.
func TestHTTPRequestsShareNoSessionState(t *testing.T) {
	h := newHarness(t)
	c := h.dialHTTP()
	c.expect(`200 ...QUEUED"}]`, "POST /pipeline",
		`[["SELECT",1],["SET","a",1],["CLIENT","SETNAME","x"],["WATCH","a"],["MULTI"],["DEL","a"]]`)
	c.expect(`200 [{"result":null},{"result":null},{"error":"ERR EXEC without MULTI"}]`, "POST /pipeline",
		`[["GET","a"],["CLIENT","GETNAME"],["EXEC"]]`)
	for _, words := range []string{`"HELLO",3`, `"AUTH","x"`, `"RESET"`, `"QUIT"`, `"CLIENT","REPLY","OFF"`,
		`"CLIENT","TRACKING","ON"`, `"SYNC"`, `"PSYNC","?",-1`, `"SUBSCRIBE","a","b"`, `"UNSUBSCRIBE"`, `"REPLCONF"`,
		`"MONITOR"`} {
		c.expect(`200 [{"error":"ERR '...' is not available in an HTTP request"},{"result":"PONG"}]`,
			"POST /pipeline", `[[`+words+`],["PING"]]`)
		c.expect(`400 ...inside a transaction"}`, "POST /multi-exec", `[[`+words+`],["PING"]]`)
	}
	if got := c.do("GET /client/info", "", "Upstash-Telemetry-Sdk: lib@1"); !strings.Contains(got, "lib-name=lib@1 ") {
		t.Error(got)
	}
}

func TestHTTPServesKeysAsResourcesWithETags(t *testing.T) {
	c := newHarness(t).dialHTTP()
	const tag, other, failed = `"b6acb9d84a38ff74"`, `"0000000000000000"`, "412 ..."
	c.expect(`404 {"error":"ERR there is no such key"}`, "GET /kv/a/b", "")
	c.expect(failed, "PUT /kv/a/b", "x", "If-Match: *")
	c.expect(failed, "DELETE /kv/a/b", "", "If-Match: *")
	c.expect("204  Etag="+tag, "PUT /kv/a/b?ttl=60", "Hello world", "If-None-Match: *")
	c.expect("200 Hello world Etag="+tag+" Ttl=60", "GET /kv/a%2Fb", "")
	c.expect("200  Etag="+tag+" Ttl=60", "HEAD /kv/a/b", "")
	c.expect("304  Etag="+tag+" Ttl=60", "GET /kv/a/b", "", "If-None-Match: "+other+", W/"+tag)
	c.expect("200 Hello...", "GET /kv/a/b", "", "If-None-Match: "+other, "If-Match: "+tag)
	c.expect(failed, "GET /kv/a/b", "", "If-Match: "+other)
	for _, condition := range []string{"If-None-Match: *", "If-None-Match: " + tag, "If-Match: " + other,
		`If-Match: "strange"`, "If-Match: W/" + tag} {
		c.expect(failed, "PUT /kv/a/b", "x", condition)
	}
	for _, wrong := range []string{"If-Match: " + tag + " " + other, "If-Match: b6acb9d84a38ff74", "If-Match:"} {
		c.expect("400 ...", "PUT /kv/a/b", "x", wrong)
	}
	for _, query := range []string{"ttl=0", "ttl=-1", "ttl=1h", "ttl", "tll=5", "ttl=1&ttl=2",
		"ttl=9000000000000000000"} {
		c.expect("400 ...", "PUT /kv/a/b?"+query, "x")
	}
	c.expect(failed, "DELETE /kv/a/b", "", "If-Match: "+other)
	c.expect("204  Etag="+tag, "PUT /kv/a/b", "Hello world", "If-Match: "+tag)
	c.expect("200 Hello world Etag="+tag, "GET /kv/a/b", "")
	c.expect("204 ", "DELETE /kv/a/b", "", "If-Match: "+tag)
	c.expect("204 ", "DELETE /kv/a/b", "")
	c.expect(`204  Etag="2d06800538d394c2"`, "PUT /kv/empty", "")
	c.expect(`200  Etag="2d06800538d394c2"`, "GET /kv/empty", "")
	c.expect("405 ... Allow=GET, HEAD, PUT, DELETE", "POST /kv/a", "x")
	c.expect("405 ... Allow=GET, HEAD", "DELETE /kv/", "")

	c.expect("200 ...", "POST /pipeline", `[["RPUSH","l",1],["MSET","p",1,"p/a",1,"p/b c",1,"p/d",1,"p0",1]]`)
	c.expect(`409 {"error":"WRONGTYPE...`, "GET /kv/l", "")
	c.expect(`200 {"keys":["empty","l","p","p/a","p/b c","p/d","p0"]}`, "GET /kv", "")
	c.expect(`200 {"keys":["p/a","p/b c"],"after":"p/b c"}`, "GET /kv/?prefix=p/&limit=2", "")
	c.expect(`200 {"keys":["p/d"]}`, "GET /kv/?prefix=p/&limit=1&after=p/b+c", "")
	c.expect(`200 {"keys":["cC9h"],"after":"Zm94dGFpbC1rZXk6cC9h"}`,
		"GET /kv/?prefix=p/&limit=1&after=a", "", base64Header)
	c.expect(`200 {"keys":[]}`, "GET /kv/?prefix=%ff%ff", "")
	c.expect("400 ...", "GET /kv/?limit=10001", "")
}

func TestIdempotencyKeyDeduplicatesHTTPRequests(t *testing.T) {
	c := newHarness(t).dialHTTP()
	var begun struct{ Result string }
	if got := c.do("POST /once/new", ""); json.Unmarshal([]byte(got[4:]), &begun) != nil {
		t.Fatal(got)
	}
	key := func(n int) string { return fmt.Sprint("Idempotency-Key: ", begun.Result, " ", n) }
	for range 2 {
		c.expect(`200 {"result":1}`, "POST /", `["INCR","n"]`, key(1))
		c.expect(`200 {"result":2}`, "POST /incr/n", "", key(2))
		c.expect(`200 [{"result":3},{"result":4}]`, "POST /multi-exec", `[["INCR","n"],["INCR","n"]]`, key(3))
		c.expect("204 ...", "PUT /kv/k", "v", key(4), "If-None-Match: *")
		c.expect("204 ", "DELETE /kv/k", "", key(5), "If-Match: *")
	}
	c.expect("400 ...", "POST /pipeline", `[["INCR","n"]]`, key(6))
	for _, wrong := range []string{"8e03978e-40d5-43e8", "nobody 1", "new 1", ""} {
		c.expect("400 ...", "POST /incr/n", "", "Idempotency-Key: "+wrong)
		c.expect("400 ...", "POST /multi-exec", `[["INCR","n"]]`, "Idempotency-Key: "+wrong)
	}
	c.expect(`200 {"result":["4",null]}`, "GET /mget/n/k", "")
}

func TestHTTPAuthenticatesEachRequest(t *testing.T) {
	h := newHarness(t, "--requirepass", "secret")
	c := h.dialHTTP()
	const root = "Authorization: Bearer secret"
	basic := func(both string) string {
		return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(both))
	}
	c.expect(`200 ...`, "POST /pipeline", `[["MSET","a",1,"b",1],["ACL","SETUSER","ann","on",">p w","~a*","+@read"],`+
		`["ACL","SETUSER","bob","on",">pw","~*","+incr"]]`, root)
	c.expect(`401 {"error":"NOAUTH...`, "GET /get/a", "")
	c.expect(`401 {"error":"WRONGPASS...`, "GET /get/a", "", root+"s")
	c.expect(`401 ...`, "GET /get/a", "", "Authorization: secret")
	c.expect(`401 ...`, "POST /acl/resttoken/ann/wrong", "", root)
	token := string(rest.Token([]byte("ann"), []byte("p w")))
	c.expect(`200 {"result":"`+token+`"}`, "POST /acl/resttoken/ann/p%20w", "", root)
	ann := "Authorization: Bearer " + token
	for _, login := range []string{ann, basic("ann:p w"), basic(":" + token)} {
		c.expect(`200 1 Etag=...`, "GET /kv/a", "", login)
		c.expect(`403 {"error":"NOPERM...`, "GET /kv/b", "", login)
		c.expect(`403 ...`, "PUT /kv/a", "2", login)
		c.expect(`200 {"keys":["a"]}`, "GET /kv/", "", login)
		c.expect(`200 {"result":"1"}`, "GET /get/b", "", basic(":secret"))
	}
	c.expect(`200 {"result":"1"}`, "GET /get/a?_token="+token, "")
	c.expect(`400 ...`, "GET /get/a?_token="+token, "", root)

	// If the user may not run MULTI, the request must fail instead of running its commands without a transaction.
	c.expect(`403 ...'multi' command"}`, "POST /multi-exec", `[["INCR","a"]]`, basic("bob:pw"))
	c.expect(`200 {"result":"1"}`, "GET /get/a", "", ann)
	h.dialHTTP().expect(`200 ...`, "POST /acl/setuser/ann/resetpass/>new", "", root)
	c.expect(`401 ...`, "GET /get/a", "", ann)

	// The server does not buffer the body of an unauthenticated request, and does not wait for a large one.
	c.send("PUT /kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 60000\r\n\r\n" + strings.Repeat("x", 59999))
	if held := h.srv.clients.memory(); held > 10_000 {
		t.Errorf("clients hold %d bytes", held)
	}
	c.send("x")
	if got := c.response("PUT"); !matchesPattern(got, `401 ..."}`) {
		t.Error(got)
	}
	c.expect("401 ... closes", "PUT /kv/a", "", "Content-Length: 100000000", "Expect: 100-continue")
}

func TestHTTPRejectsRequestsFromForeignWebPages(t *testing.T) {
	const browser, denied, pong = "User-Agent: Mozilla/5.0", `403 {"error":"DENIED...`, `200 {"result":"PONG"}`
	h := newHarness(t)
	c := h.dialHTTP()
	for _, field := range []string{"Origin: https://example.org", "Origin: null", "Sec-Fetch-Site: cross-site",
		"Sec-Fetch-Site: same-site", browser} {
		c.expect(denied, "GET /ping", "", field)
		c.expect(denied, "GET /ping?_token=any", "", field)
	}
	c.expect(pong, "GET /ping", "", browser, "Sec-Fetch-Site: none")
	c.expect(pong, "GET /ping", "", browser, "Authorization: Bearer any")
	const byOtherName = "GET /ping HTTP/1.1\r\nHost: fox.example.org:8079\r\nAuthorization: Bearer secret\r\n\r\n"
	c.send(byOtherName)
	if !matchesPattern(c.response("GET"), denied) {
		t.Error("a stranger's name leads here")
	}

	sock := newSocket()
	sock.remote = "192.0.2.1:1000"
	far := &webClient{h: h, front: AcceptHTTP(h.srv, sock), sock: sock}
	far.expect(`403 {"error":"DENIED This node is in protected mode... closes`, "GET /ping", "")

	c = newHarness(t, "--requirepass", "secret").dialHTTP()
	c.expect(pong, "GET /ping?_token=secret", "", "Origin: https://example.org")
	c.expect(denied, "GET /ping", "", "Sec-Fetch-Site: cross-site", "Authorization: Basic OnNlY3JldA==")
	c.send(byOtherName)
	if c.response("GET") != pong {
		t.Error("with a password, any name is right")
	}
}

// If client certificates are the only access control, the HTTP port must not accept clients without one.
func TestHTTPDoesNotBypassClientCertificates(t *testing.T) {
	h := newHarness(t, "--port", "0", "--tls-port", "6379", "--tls-cert-file", "c", "--tls-key-file", "k")
	h.dialHTTP().expect(`401 ...`, "GET /ping", "", "Authorization: Bearer any")
}

func TestMalformedRequestsEndTheConnection(t *testing.T) {
	const set, chunks = "POST /set/k HTTP/1.1\r\nHost: x\r\n", "Transfer-Encoding: chunked\r\n"
	h := newHarness(t, "--client-query-buffer-limit", "1mb")
	for _, request := range []string{
		"*1\r\n$4\r\nPING\r\n", "\x16\x03\x01", "\rGET /ping HTTP/1.1\r\nHost: x\r\n\r\n",
		"GET /ping HTTP/1.1\nHost: x\n\n", "GET /ping HTTP/1.1\r\n\r\n", "GET /ping HTTP/2.0\r\nHost: x\r\n\r\n",
		"GET  /ping HTTP/1.1\r\nHost: x\r\n\r\n", "GET /get/%4 HTTP/1.1\r\nHost: x\r\n\r\n",
		"GET /ping HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nv",
		set + "Host: y\r\n\r\n", set + "A: b\r\n c\r\n\r\n", set + "Content-Length : 1\r\n\r\nv", set + "A: \r\r\n\r\n",
		set + "Content-Length: 1\r\nContent-Length: 1\r\n\r\nv", set + "Content-Length: +1\r\n\r\nv",
		set + "Content-Length: 1\r\n" + chunks + "\r\n1\r\nv\r\n0\r\n\r\n", set + "Transfer-Encoding: gzip\r\n\r\n",
		set + chunks + "\r\n1;x\nv\r\n0\r\n\r\n", set + chunks + "\r\n1\r\nvv\r\n0\r\n\r\n",
		set + chunks + "\r\n1\r\nv\r\n0\r\nA : b\r\n\r\n", set + chunks + "\r\n1 \r\nv\r\n0\r\n\r\n",
		set + chunks + "\r\n1\r\nv\r\n0\r\nA: b\n\r\n", set + chunks + "\r\n1\r\nv\r\n0\r\nIf-Match: *\r\n\r\n",
		"GET /ping HTTP/1.1\r\nHost: a b\r\n\r\n", "GET /ping HTTP/1.1\r\nHost: a:b\r\n\r\n",
		"GET http:///ping HTTP/1.1\r\nHost: x\r\n\r\n", "GET http://u@x/ping HTTP/1.1\r\nHost: x\r\n\r\n",
		"GET ftp://x/ping HTTP/1.1\r\nHost: x\r\n\r\n", "GET http://x/ping HTTP/1.1\r\n\r\n",
		set + "Content-Range: bytes 1-1/2\r\nContent-Length: 1\r\n\r\nv",
		set + "cut", set + "Content-Length: 4\r\n\r\ncut", set + chunks + "\r\n4\r\ncut",
	} {
		c := h.dialHTTP()
		if strings.HasSuffix(request, "cut") {
			c.sock.eof = true
		} else {
			request += webRequest("POST /set/k/glued", "")
		}
		c.send(request)
		got := c.response("POST")
		if !matchesPattern(got, "400 ... closes") || c.sock.out.Len() > 0 || !c.sock.isWriteClosed && !c.sock.closed {
			t.Errorf("%.90q: %s, and %q", request, got, &c.sock.out)
		}
	}
	h.now.Mono += 2 * time.Second
	h.runUntilIdle()
	if h.srv.Clients() > 0 {
		t.Errorf("%d clients that do not close are still there", h.srv.Clients())
	}
	h.dial().expect(":0\r\n", "DBSIZE")
}

// The responses are the same however the requests are split into packets, and however slowly the client reads.
func TestHTTPResponsesAreIndependentOfFragmentation(t *testing.T) {
	tier.Medium(t)
	random := rand.New(rand.NewPCG(1, 2))
	text := strings.Repeat("fox 🦊 \"\n\x01", 60_000)
	quoted, _ := json.Marshal(text)
	encoded := base64.StdEncoding.EncodeToString([]byte(text))
	chunked := "POST /append/c HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n" +
		"1\r\na\r\n0A\r\n0123456789\r\n0\r\n\r\n"
	steps := [][2]string{
		{webRequest("PUT /kv/big", text), "204 ..."},
		{webRequest("GET /kv/big", ""), "200 " + text + " Etag=..."},
		{webRequest("OPTIONS /", ""), "405 ..."},
		{webRequest("POST /", `["GETSET","big",`+string(quoted)+`]`), `200 {"result":` + string(quoted) + `}`},
		{webRequest("POST /multi-exec", `[["GET","big"],["PING"]]`, base64Header),
			`200 [{"result":"` + encoded + `"},{"result":"UE9ORw=="}]`},
		{webRequest("POST /", `["EVAL","return {ok=('x'):rep(700000)}",0]`),
			`200 {"result":"` + strings.Repeat("x", 700000) + `"}`},
		{webRequest("POST /pipeline", "["+strings.Repeat(`["INCR","n"],`, 19_999)+`["INCR","n"]]`),
			`200 [{"result":1},...,{"result":20000}]`},
		{chunked, `200 {"result":11}`},
		{"GET /get/c HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", `200 {"result":"a0123456789"}`},
		{webRequest("GET /ping", ""), `200 {"result":"PONG"}`},
	}
	for _, slow := range []int{0, 1000, 100_000} {
		c := newHarness(t).dialHTTP()
		c.bytesPerTurn = slow
		for _, step := range steps {
			for request := step[0]; request != ""; c.turn() {
				n := min(len(request), 1+random.IntN(1<<random.IntN(18)))
				c.sock.in = append(c.sock.in, request[:n]...)
				request = request[n:]
			}
		}
		c.sock.eof = true
		c.send("")
		for _, step := range steps {
			if got := c.response("POST"); !matchesPattern(got, step[1]) {
				t.Fatalf("%d bytes a turn, %.40q:\n got %.200s\nwant %.200s", slow, step[0], got, step[1])
			}
		}
		if !c.sock.closed || c.h.srv.Clients() > 0 {
			t.Error("the connection stays")
		}
	}
}

// The memory limits for unread replies and for unprocessed input apply to HTTP clients as they do to RESP clients.
func TestHTTPMemoryIsBounded(t *testing.T) {
	h := newHarness(t, "--maxmemory-clients", "8mb")
	h.dial().expect("+OK\r\n", "SET", "k", strings.Repeat("v", 100_000))
	c := h.dialHTTP()
	c.sock.writeCapacity = 0
	c.send(webRequest("POST /pipeline", "["+strings.Repeat(`["GET","k"],`, 1000)+`["PING"]]`))
	if held := h.srv.clients.memory(); held > 4<<20 || held < 1<<20 || c.sock.closed {
		t.Errorf("a client that asks for 100 MB, and does not read, holds %d bytes", held)
	}
	c = h.dialHTTP()
	c.send(webRequest("PUT /kv/k", "", "Content-Length: 100000000") + strings.Repeat("v", 10<<20))
	if got := c.response("PUT"); !matchesPattern(got, `503 {"error":"TRYAGAIN... closes`) {
		t.Error(got)
	}
}

// HTTP libraries retry a request when its connection breaks, but not after an error status. A write with an unknown
// outcome must therefore get status 504 instead of a closed connection.
func TestUnknownOutcomeReturnsHTTPStatus(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	c := h.dialHTTP()
	for _, line := range []string{"POST /incr/n", "PUT /kv/k"} {
		c.expect("no response", line, "")
		h.rep.proposed[0].Failed(ErrUncertain)
		h.rep.proposed = nil
		c.send("")
		if !matchesPattern(c.response("POST"), `504 {"error":"UNCERTAIN...`) {
			t.Error(line, "is not uncertain")
		}
	}
	c.expect("no response", "POST /pipeline", `[["PING"],["INCR","n"]]`)
	h.dial().expect(":1\r\n", "CLIENT", "KILL", "TYPE", "normal")
	if got := c.response("POST"); !matchesPattern(got, `504 {"error":"UNCERTAIN... closes`) {
		t.Error(got)
	}
}

func TestShutdownDrainsHTTPConnections(t *testing.T) {
	h := newHarness(t)
	blocked, busy, stream, idle := h.dialHTTP(), h.dialHTTP(), h.dialHTTP(), h.dialHTTP()
	blocked.expect("no response", "POST /blpop/l/0", "")
	stream.send(webRequest("GET /subscribe/c", ""))
	h.srv.BeginShutdown()
	busy.expect(`200 {"result":1} closes`, "POST /incr/n", "")
	h.now.Mono += time.Second
	h.runUntilIdle()
	if got := blocked.response("POST"); got != `200 {"result":null} closes` {
		t.Error(got)
	}
	if got := stream.response("GET"); got != "200 data: subscribe,c,1\n\n" {
		t.Errorf("%q", got)
	}
	h.now.Mono += time.Second
	if idle.turn() || h.srv.Clients() > 0 || idle.sock.out.Len() > 0 {
		t.Errorf("%d clients are left, and an idle one has got %q", h.srv.Clients(), &idle.sock.out)
	}
}

// If an HTTP client disconnects during BLPOP, a later element goes to the client that is still waiting.
func TestDisconnectedHTTPClientPopsNothing(t *testing.T) {
	h := newHarness(t)
	for _, next := range []string{"", webRequest("GET /ping", "")} {
		c := h.dialHTTP()
		c.send(webRequest("POST /blpop/l/0", "") + next)
		c.sock.eof = true
		c.send("")
		h.now.Mono += 2 * time.Second
		c.send("")
	}
	waiting := h.dialHTTP()
	other := h.dial()
	waiting.send(webRequest("POST /blpop/l/0", ""))
	other.expect(":1\r\n", "RPUSH", "l", "x")
	if waiting.response("POST") != `200 {"result":["l","x"]}` {
		t.Error("the one who waits has not got it")
	}
}

func TestHTTPSubscribeStreamsServerSentEvents(t *testing.T) {
	h := newHarness(t)
	channels := h.dialHTTP()
	pattern := h.dialHTTP()
	monitor := h.dialHTTP()
	other := h.dial()
	channels.send(webRequest("POST /subscribe/a/b%2Fc", "[]"))
	pattern.send(webRequest("GET /psubscribe/b*", ""))
	monitor.send(webRequest("GET /monitor", ""))
	other.expect(":2\r\n", "PUBLISH", "b/c", "one\r\n\nevent: two\r")
	h.now.Mono += 15 * time.Second
	h.runUntilIdle()
	other.expect(":3\r\n", "CLIENT", "KILL", "SKIPME", "yes")
	const text = "one\ndata: \ndata: event: two\ndata: \n\n:\n\n"
	for c, want := range map[*webClient]string{
		channels: "200 data: subscribe,a,1\n\ndata: subscribe,b/c,2\n\ndata: message,b/c," + text,
		pattern:  "200 data: psubscribe,b*,1\n\ndata: pmessage,b*,b/c," + text,
		monitor:  "200 data: OK\n\ndata: ...] \"PUBLISH\" \"b/c\" \"one\\r\\n\\nevent: two\\r\"\n\n:\n\n",
	} {
		if got := c.response("GET"); !matchesPattern(got, want) {
			t.Errorf("\n got %q\nwant %q", got, want)
		}
	}
	c := h.dialHTTP()
	c.expect(`400 {"error":"ERR wrong number...`, "GET /subscribe", "")
	c.expect(`400 ...in an HTTP request"}`, "POST /", `["SUBSCRIBE","a"]`)
	c.send(webRequest("GET /subscribe/a", ""))
	if held := h.srv.clients.memory(); held > 4000 {
		t.Errorf("a silent stream and another client hold %d bytes", held)
	}
	c.sock.eof = true
	c.send("")
	other.expect(":0\r\n", "PUBLISH", "a", "anybody?")
}

// upstashGet is a request of @upstash/redis on Node.js.
var upstashGet = webRequest("POST /", `["get","key"]`, "connection: keep-alive", "Content-Type: application/json",
	"authorization: Bearer secret", base64Header, "Upstash-Telemetry-Runtime: node@v20.20.2",
	"Upstash-Telemetry-Platform: unknown", "Upstash-Telemetry-Sdk: @upstash/redis@v1.41.1", "upstash-sync-token: 1a",
	"accept: */*", "accept-language: *", "sec-fetch-mode: cors", "user-agent: node", "pragma: no-cache",
	"cache-control: no-cache", "accept-encoding: gzip, deflate")

func TestHTTPDoesNotAllocate(t *testing.T) {
	h := newHarness(t, "--requirepass", "secret")
	c := h.dialHTTP()
	c.expect("200 ...", "POST /set/key/value?_token=secret", "")
	for _, request := range []string{upstashGet, webRequest("GET /get/key", "", "Authorization: Bearer secret")} {
		in := []byte(request)
		if n := testing.AllocsPerRun(100, func() {
			c.sock.in = in
			c.sock.out.Reset()
			c.front.Readable()
			h.srv.Flush(h.now)
		}); n > 0 || !bytes.HasSuffix(c.sock.out.Bytes(), []byte(`"}`)) {
			t.Errorf("%.20q allocates %v times, for %q", request, n, &c.sock.out)
		}
	}
}

// Every combination of If-Match and If-None-Match must have the outcome that RFC 9110, section 13.2.2, specifies.
func TestKeyPreconditionsFollowRFC9110(t *testing.T) {
	const tag, other = `"b6acb9d84a38ff74"`, `"0000000000000000"`
	fields := []struct {
		lines        []string
		strong, weak bool // whether the field matches an existing key in strong and in weak comparison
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
		for i, got := range [][]string{list(limit, false), list(limit, false, base64Header),
			list(limit, true, base64Header)} {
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
			if got := c.response(strings.Fields(request)[0]); !matchesPattern(got, want) || c.sock.out.Len() > 0 {
				t.Errorf("%.90q in pieces of %d: %s, and %q", request, size, got, &c.sock.out)
			}
		}
	}
	h.dial().expect("$1\r\nv\r\n", "GET", "k")
}
