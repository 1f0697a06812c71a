package rest

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

var someRequests = []string{
	"GET /get/a%2Fb?x=1&y HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer t\r\nConnection: a, close\r\n\r\nGET /",
	"POST / HTTP/1.1\r\nHost: x:1\r\nContent-Length: 08\r\nIf-Match: \t\"a\" \r\n\r\n[\"PING\"]POST /",
	"PUT /kv/k?ttl=5 HTTP/1.1\r\nhost: x\r\nTransfer-Encoding: chunked\r\n\r\n" +
		"1\r\na\r\n0a\r\n0123456789\r\n0\r\n\r\nGET /",
	"PUT http://y:1/kv/k?ttl=5 HTTP/1.1\r\nHost: x\r\nIf-Match: \"a\"\r\nIf-Match: W/\"b\"\r\n" +
		"Transfer-Encoding: chunked\r\n\r\n1;a=\"b\"\r\na\r\n0\r\nSum: 1\r\n\r\nGET /",
	"POST /pipeline HTTP/1.0\r\nConnection: keep-alive\r\nContent-Length: 5\r\nIdempotency-Key: s 1\r\n\r\n[[1]]",
	"GET /kv/?prefix=%ff&after=a+b&limit=3 HTTP/1.1\r\nHost: x\r\nUpstash-Encoding: base64\r\n\r\n",
}

var someCommands = []string{
	`["SET", "a\n\"\\\/", -1.5e3, true, null]`, `[{"a": ["]", "\""]}, [[]], ""]`, `["\ud83e\udd8a\ud83e \u00e4", "ä"] `,
	`["text\nwith \"escapes\"\tat\tmany\/distances \\ from\r\neach other, \u00e4nd \n\n\n with ä and 🦊"]`,
	`[1, "2", 3, "4", 5, "6", 7, "8", 9, "10", 11, "12", 13, "14", 15, "16", "\"17\"", [18, ","], "\\"]`,
}

var roomy = Limits{Request: 1 << 20, Argument: 1 << 20}

// stricterInGo matches what RFC 9112 allows and package http refuses: an escape in the host of a target, blanks before
// a chunk extension, a size with over 16 digits, and empty elements in the list of transfer codings.
var stricterInGo = regexp.MustCompile(`(?i)://[^/]*[%[]|\n[0-9a-f]+[ \t]+;|\n[0-9a-f]{17}|encoding:.*,`)

// checkRequest checks that package http parses every request that this package accepts in the same way, and ends it at
// the same byte.
func checkRequest(t *testing.T, in []byte) {
	var h head
	size, f := headEnd(in, 0)
	if size == 0 || f != "" || h.parse(in[:size]) != "" {
		return
	}
	rest := in[size:]
	b := newBody(&h, roomy.Request)
	for h.hasBody() && !b.isWhole() { // Feed the body in pieces of three bytes.
		n := min(len(rest), 3)
		left, f := b.take(rest[:n])
		if n == 0 || f != "" {
			return
		}
		rest = rest[n-len(left):]
	}
	reader := bufio.NewReader(bytes.NewReader(in))
	r, err := http.ReadRequest(reader)
	if err != nil && stricterInGo.Match(in) {
		return
	} else if err != nil {
		t.Fatalf("%q is taken, and not by package http: %v", in, err)
	}
	ours := b.bytes()
	body, err := io.ReadAll(r.Body)
	if err != nil && stricterInGo.Match(in) {
		return
	}
	left, _ := io.ReadAll(reader)
	if err != nil || !bytes.Equal(body, ours) || !bytes.Equal(left, rest) || r.Method != string(h.method) ||
		r.Close != h.closes || r.URL.RawQuery != string(h.query) ||
		r.Host != string(h.host) && !bytes.Contains(h.host, []byte("%")) ||
		cmp.Or(r.URL.Path, "/") != string(unescape(nil, h.path, false)) {
		t.Fatalf("%q is %+v with %q before %q,\nand for package http %+v with %q before %q: %v",
			in, h, ours, rest, r, body, left, err)
	}
	for _, f := range []field{fieldAuthorization, fieldIfMatch, fieldIdempotencyKey, fieldOrigin} {
		if theirs := strings.Join(r.Header.Values(fieldNames[f]), ","); theirs != string(h.fields[f]) {
			t.Fatalf("%q: %s is %q, and %q for package http", in, fieldNames[f], h.fields[f], theirs)
		}
	}
	var p plan
	if !h.takesMethod() || (&planner{limits: roomy}).plan(&p, &h, ours) != "" {
		return
	}
	if n := len(commandsOf(t, &p.commands)); n != p.replies {
		t.Fatalf("%q waits for %d replies to %d commands", in, p.replies, n)
	}
}

func commandsOf(t *testing.T, c *commands) (commands [][]string) {
	text := make([]byte, c.len())
	c.read(text)
	for in := bufio.NewReader(bytes.NewReader(text)); ; {
		if _, err := in.Peek(1); err != nil {
			return commands
		}
		v, err := client.ReadReply(in, 0)
		if err != nil || len(v.Elems) == 0 {
			t.Fatalf("%q are no commands: %v", text, err)
		}
		var words []string
		for _, e := range v.Elems {
			words = append(words, e.Str)
		}
		commands = append(commands, words)
	}
}

// checkCommand checks that a command in valid UTF-8 is accepted if package json accepts it, and that both find the same
// arguments.
func checkCommand(t *testing.T, in []byte) {
	r := jsonReader{b: bytes.Clone(in), limits: roomy}
	out := &commands{}
	_, f := r.command(out, nil)
	var values []json.RawMessage
	valid := json.Unmarshal(in, &values) == nil && len(values) > 0 && bytes.Equal(bytes.ToValidUTF8(in, nil), in)
	if taken := f == "" && r.isAtEnd(); taken != valid {
		t.Fatalf("%q: taken %v, valid %v", in, taken, valid)
	} else if !taken {
		return
	}
	var want []string
	for _, v := range values {
		word := string(v)
		if v[0] == '"' && json.Unmarshal(v, &word) != nil {
			t.Fatalf("%q is no string", v)
		}
		want = append(want, word)
	}
	if got := commandsOf(t, out); len(got) != 1 || !slices.Equal(got[0], want) {
		t.Fatalf("%q is %q, want %q", in, got, want)
	}
}

// checkResult checks that a string reply is encoded as packages json and base64 would encode it, wherever the reply is
// split.
func checkResult(t *testing.T, text []byte) {
	reply := fmt.Appendf(nil, "*3\r\n*0\r\n:-7\r\n$%d\r\n%s\r\n", len(text), text)
	for _, encodes := range []bool{false, true} {
		want := string([]rune(string(text)))
		if encodes {
			want = base64.StdEncoding.EncodeToString(text)
		}
		for size := 1; size <= 5; size++ {
			x := exchange{plan: plan{replies: 1, base64: encodes}}
			x.begin()
			for piece := range slices.Chunk(reply, size) {
				x.take(piece)
			}
			var got struct{ Result []any }
			if err := json.Unmarshal(x.out.body, &got); err != nil || len(got.Result) != 3 || got.Result[2] != want {
				t.Fatalf("%q in pieces of %d is %s: %v", text, size, x.out.body, err)
			}
		}
	}
}

func fuzz(f *testing.F, seeds []string, check func(*testing.T, []byte)) {
	for _, seed := range seeds {
		f.Add([]byte(seed))
	}
	f.Fuzz(check)
}

func FuzzRequest(f *testing.F) { fuzz(f, someRequests, checkRequest) }
func FuzzCommand(f *testing.F) { fuzz(f, someCommands, checkCommand) }
func FuzzResult(f *testing.F)  { fuzz(f, someCommands, checkResult) }

// The checks of the fuzzers run on random mutations of their seeds, in which pieces are deleted, duplicated or copied
// from another seed.
func TestMutatedSeedsPassFuzzChecks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	change := func(seeds []string) []byte {
		in := []byte(seeds[random.IntN(len(seeds))])
		for range 1 + random.IntN(2) {
			at := random.IntN(len(in) + 1)
			other := seeds[random.IntN(len(seeds))] + "\x00\x7f\xff\t,:;"
			from := random.IntN(len(other))
			piece := other[from:min(len(other), from+random.IntN(1<<random.IntN(6)+1))]
			in = slices.Replace(in, at, min(len(in), at+random.IntN(3)), []byte(piece)...)
		}
		return in
	}
	for i := range tier.Sample(5000, 30_000) {
		checkRequest(t, change(someRequests))
		checkCommand(t, change(someCommands))
		if i%20 == 0 {
			checkResult(t, change(someCommands))
		}
	}
}
