package acceptance

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// restNode is an HTTP client for the REST API of one node.
type restNode struct {
	url    string
	client *http.Client
}

// addREST adds a node with a rest-port.
func addREST(t *testing.T, c *harness.Cluster, args ...string) restNode {
	port, transport := fmt.Sprint(harness.FreePort(t)), &http.Transport{MaxIdleConnsPerHost: 20}
	t.Cleanup(transport.CloseIdleConnections)
	c.Add(append(args, "--rest-port", port)...)
	return restNode{"http://127.0.0.1:" + port, &http.Client{Transport: transport, Timeout: harness.WaitMax}}
}

// ask sends an HTTP request, and returns the response and its body. fields are alternating header names and values.
func (n restNode) ask(method, path string, body io.Reader, fields ...string) (*http.Response, []byte, error) {
	request, err := http.NewRequest(method, n.url+path, body)
	if err != nil {
		return nil, nil, err
	}
	for i := 0; i < len(fields); i += 2 {
		request.Header.Set(fields[i], fields[i+1])
	}
	r, err := n.client.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer r.Body.Close()
	got, err := io.ReadAll(r.Body)
	return r, got, err
}

// must sends a request, and fails the test unless the response has the given status. It retries after a 5xx status,
// because a busy machine may cause elections.
func (n restNode) must(t *testing.T, status int, method, path, body string, fields ...string) (got []byte) {
	t.Helper()
	harness.Within(t, harness.WaitMax, method+" "+path, func() error {
		r, text, err := n.ask(method, path, strings.NewReader(body), fields...)
		got = text
		if err != nil || r.StatusCode != status && r.StatusCode < 500 {
			t.Fatalf("%s %s: %v %v %.200s", method, path, err, r, text)
		} else if r.StatusCode != status {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
	return got
}

// Clients increment counters through the followers while the leader is killed. No connection breaks, so an HTTP library
// would not retry. Each response must say truthfully that the write was applied (200), was not applied (503), or has an
// unknown outcome (504). With an Idempotency-Key, a retried write must apply exactly once.
func TestRESTReportsAccurateOutcomesDuringFailover(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 0)
	at := map[*harness.Node]restNode{}
	for i := range 3 {
		n := addREST(t, c)
		at[c.Nodes[i]] = n
	}
	c.WaitVoters(3)
	leader, followers := c.Leader(), c.Followers()
	first := at[followers[0]]
	events, err := first.client.Get(first.url + "/subscribe/news")
	if err != nil {
		t.Fatal(err)
	}
	defer events.Body.Close()

	var sure, unknown, once atomic.Int64
	var stop atomic.Bool
	var all sync.WaitGroup
	defer all.Wait()
	defer stop.Store(true)
	for i := range 8 {
		n := at[followers[i%2]]
		var session struct{ Result string }
		if err := json.Unmarshal(n.must(t, 200, "POST", "/once/new", ""), &session); err != nil {
			t.Fatal(err)
		}
		all.Go(func() {
			for number, isOpen := 1, false; !stop.Load() || isOpen; {
				plain, text, err := n.ask("POST", "/incr/plain", nil)
				if err != nil || plain.StatusCode != 200 && plain.StatusCode != 503 && plain.StatusCode != 504 {
					t.Errorf("%v %s", err, text)
					return
				} else if plain.StatusCode == 200 {
					sure.Add(1)
				} else if plain.StatusCode == 504 {
					unknown.Add(1)
				}
				key := fmt.Sprint(session.Result, " ", number)
				r, text, err := n.ask("POST", "/incr/once", nil, "Idempotency-Key", key)
				if err != nil || r.StatusCode != 200 && r.StatusCode < 503 {
					t.Errorf("%v %s", err, text)
					return
				}
				// Retry after an error, and also after one success in three, as if that response had been lost.
				if isOpen = r.StatusCode != 200 || rand.IntN(3) == 0; !isOpen {
					number++
					once.Add(1)
				}
			}
		})
	}
	goOn := func() {
		from := once.Load()
		harness.Within(t, harness.WaitMax, "the clients count", func() error {
			if n := once.Load() - from; n < 50 && !t.Failed() {
				return fmt.Errorf("%d times", n)
			}
			return nil
		})
	}
	goOn()
	leader.Kill()
	goOn()
	stop.Store(true)
	all.Wait()
	var counts struct{ Result [2]json.Number }
	if err := json.Unmarshal(first.must(t, 200, "GET", "/mget/plain/once", ""), &counts); err != nil {
		t.Fatal(err)
	}
	plain, _ := counts.Result[0].Int64()
	exact, _ := counts.Result[1].Int64()
	if plain < sure.Load() || plain > sure.Load()+unknown.Load() || exact != once.Load() {
		t.Errorf("counted %v; sure %d, unknown %d, once %d", counts.Result, sure.Load(), unknown.Load(), once.Load())
	}

	at[followers[1]].must(t, 200, "POST", "/publish/news", "still here")
	for lines := bufio.NewScanner(events.Body); lines.Text() != "data: message,news,still here"; {
		if !lines.Scan() {
			t.Fatal("the stream has ended:", lines.Err())
		}
	}
}

// A user with a token but no client certificate uploads a large value over TLS with chunked encoding. The node that
// receives the request belongs to a different shard than the key.
//
//ci:race
func TestRESTOverTLSReachesKeyOnAnotherShard(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("server")
	c := harness.Start(t, 1)
	n := addREST(t, c, "--shard", "2", "--tls-port", fmt.Sprint(harness.FreePort(t)),
		"--tls-ca-cert-file", ca.file, "--tls-cert-file", cert, "--tls-key-file", key)
	n.url = strings.Replace(n.url, "http:", "https:", 1)
	n.client.Transport.(*http.Transport).TLSClientConfig = ca.client("")
	n.must(t, 200, "POST", "/", `["ACL", "SETUSER", "ann", "on", ">secret", "~pictures/*", "+@read", "+@write"]`)
	var token struct{ Result string }
	if err := json.Unmarshal(n.must(t, 200, "POST", "/acl/resttoken/ann", "secret"), &token); err != nil {
		t.Fatal(err)
	}
	ann := []string{"Authorization", "Bearer " + token.Result}

	blob := bytes.Repeat([]byte("fox\r\n\x00\xff"), 500_000)
	var tag string
	harness.Within(t, harness.WaitMax, "PUT", func() error {
		unknownSize := io.MultiReader(bytes.NewReader(blob))
		r, text, err := n.ask("PUT", "/kv/pictures/fox.jpg", unknownSize, append(ann, "Expect", "100-continue")...)
		if err != nil || r.StatusCode != 204 {
			return fmt.Errorf("%v %s", err, text)
		}
		tag = r.Header.Get("ETag")
		return nil
	})
	if got := n.must(t, 200, "GET", "/kv/pictures/fox.jpg", "", ann...); !bytes.Equal(got, blob) {
		t.Errorf("got %d bytes of %d", len(got), len(blob))
	}
	n.must(t, 304, "GET", "/kv/pictures/fox.jpg", "", append(ann, "If-None-Match", tag)...)
	// Requests of different users share one HTTP connection. The connection's session on the other shard must not keep
	// the previous request's user.
	n.must(t, 204, "PUT", "/kv/private", "x")
	if got := string(n.must(t, 200, "GET", "/kv/", "", ann...)); got != `{"keys":["pictures/fox.jpg"]}` {
		t.Error(got)
	}
	if got := string(n.must(t, 200, "POST", "/multi-exec", `[["GET", "private"]]`)); got != `[{"result":"x"}]` {
		t.Error(got)
	}
	n.must(t, 401, "PUT", "/kv/pictures/fox.jpg", string(blob[:200_000]), "Authorization", "Bearer foxtail_YW5uIHg")
}
