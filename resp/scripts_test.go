package resp

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func failingScript(text engine.Error) string {
	return fmt.Sprintf("redis.call('INCR', 'n') return redis.error_reply(%q)", text)
}

func evalBody(script string) string { return fmt.Sprintf(`["EVAL", %q, 0]`, script) }

func TestScriptErrorIsNotReportedAsRejection(t *testing.T) {
	c := newHarness(t).dialHTTP()
	var begun struct{ Result string }
	if got := c.do("POST /once/new", ""); json.Unmarshal([]byte(got[4:]), &begun) != nil {
		t.Fatal(got)
	}
	for i, text := range []engine.Error{errBusy, errOOM, errMasterDown, engine.ErrElsewhere} {
		body := evalBody(failingScript(text))
		c.expect("400 ...", "POST /", body)
		c.expect("400 ...", "POST /", body, "Upstash-Response-Format: resp2")
		c.expect("200 ...", "POST /multi-exec", "["+body+"]")
		c.expect("200 ...", "POST /pipeline", "["+body+"]")
		for range 2 {
			c.expect("400 ...", "POST /", body, fmt.Sprint("Idempotency-Key: ", begun.Result, " ", i+1))
		}
	}
	library := "#!lua name=l\nredis.register_function('f', function() " + failingScript(errBusy) + " end)"
	c.expect("200 ...", "POST /function/load", library)
	c.expect("400 ...", "POST /fcall/f/0", "")
	c.expect(`200 {"result":"21"}`, "GET /get/n", "")

	c.expect("200 ...", "POST /config/set/maxmemory/1", "")
	c.expect("503 ...", "POST /", evalBody("#!lua\n"+failingScript(errBusy)))
}

func TestErrorOfAScriptAtAnotherShard(t *testing.T) {
	s := newShardPair(t)
	s.setPlacement(0, 2)
	s.apply(s.local, (*engine.BatchWriter).Sync) // This entry raises the feature level.
	web := s.local.dialHTTP()
	status := func(body string) string {
		web.send(webRequest("POST /", body))
		s.runTurns()
		return web.response("POST")[:3]
	}
	for _, text := range []engine.Error{errBusy, engine.ErrElsewhere} {
		if got := status(evalBody(failingScript(text))); got != "400" {
			t.Errorf("status %s for a script that has written and returns %s", got, text)
		}
	}
	s.expect(s.local.dial(), "$1\r\n2\r\n", "GET n")
	s.remote.srv.SetLoading(true)
	if got := status(evalBody("return 1")); got != "503" {
		t.Errorf("status %s for a script that the other shard has refused", got)
	}
}

func TestRefusalByTheSecondShardIsUncertain(t *testing.T) {
	s := newShardPair(t)
	s.giveUpDB(s.local, 3)
	c := s.local.dial()
	s.expect(c, "+OK\r\n", "SET a 1")
	s.remote.srv.SetLoading(true)
	c.send("FLUSHALL")
	s.runTurns(c)
	if !strings.HasPrefix(c.takeOutput(), "-UNCERTAIN ") {
		t.Error("FLUSHALL is reported as not applied after it has emptied the first shard")
	}
	s.expect(c, "$-1\r\n", "GET a")
}

// A background read can reply at any time that its database has moved. That error must not be attributed to another
// client's next write, because the write would then be forwarded and run a second time.
func TestAnotherClientsMisplacedReadRepeatsNoWrite(t *testing.T) {
	s := newShardPair(t)
	writer, reader := s.local.dial(), s.local.dial()
	s.expect(writer, ":1\r\n", "INCR n")
	reader.out.Err(engine.ErrElsewhere)
	s.expect(writer, ":2\r\n", "INCR n")
	s.expect(writer, "$1\r\n2\r\n", "GET n")
}

const publishToLast = "return redis.call('publish', ARGV[#ARGV], 'm')"

func TestScriptCountsSubscribersOfAllNodes(t *testing.T) {
	l := newLinkedNodes(t, 2)
	c, near, far := l.nodes[0].dial(), l.nodes[0].dial(), l.nodes[1].dial()
	c.expect(":0\r\n", "EVAL", publishToLast, "0", "news")
	near.do("SUBSCRIBE", "news")
	far.do("SUBSCRIBE", "news")
	far.do("PSUBSCRIBE", "n*")
	l.deliver()
	c.expect(":3\r\n", "EVAL", publishToLast, "0", "news")
	c.expect(":1\r\n", "EVAL", publishToLast, "0", "news", "night")
	c.expect(":0\r\n", "EVAL", "return redis.call('publish', 'news', 'm')", "0")

	c.do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function(_, ARGV) "+publishToLast+" end)")
	c.expect(":3\r\n", "FCALL", "f", "0", "news")
	c.do("ACL", "SETUSER", "u", "on", ">p", "&news", "+@all")
	c.do("AUTH", "u", "p")
	c.expect(":3\r\n", "FCALL", "f", "0", "news")
	expectContains(t, c.do("FCALL", "f", "0", "night"), "channel")
}

// The server matches the arguments of a script against subscribed patterns, because the script may publish to them.
// That matching must not use up the CPU budget for patterns, which would disconnect the subscriber.
func TestScriptArgumentsDisconnectNoSubscriber(t *testing.T) {
	h := newHarness(t)
	c, listener := h.dial(), h.dial()
	c.do("DEL", "k") // The first write raises the feature level.
	listener.do("PSUBSCRIBE", "*"+strings.Repeat("a", 500)+"b")
	listener.do("SUBSCRIBE", "news")
	words := []string{"EVAL", publishToLast, "0"}
	for i := range 500 {
		words = append(words, fmt.Sprint(strings.Repeat("a", 1000), i))
	}
	expectContains(t, c.do(append(words, "news")...), ":1\r\n")
	expectContains(t, listener.takeOutput(), "message")
	c.expect(":1\r\n", "PUBSUB", "NUMPAT")
}
