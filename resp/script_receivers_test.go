package resp

import (
	"fmt"
	"strings"
	"testing"
)

const publishToLast = "return redis.call('publish', ARGV[#ARGV], 'm')"

func TestScriptCountsSubscribersOfAllNodes(t *testing.T) {
	l := newLinked(t, 2)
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
	expectPart(t, c.do("FCALL", "f", "0", "night"), "channel")
}

// The arguments of a script are no messages, so matching them must not use up the budget that protects subscribers.
func TestScriptArgumentsDisconnectNoSubscriber(t *testing.T) {
	h := newHarness(t)
	c, listener := h.dial(), h.dial()
	c.do("DEL", "k") // raises the feature level
	listener.do("PSUBSCRIBE", "*"+strings.Repeat("a", 500)+"b")
	listener.do("SUBSCRIBE", "news")
	words := []string{"EVAL", publishToLast, "0"}
	for i := range 500 {
		words = append(words, fmt.Sprint(strings.Repeat("a", 1000), i))
	}
	expectPart(t, c.do(append(words, "news")...), ":1\r\n")
	expectPart(t, listener.got(), "message")
	c.expect(":1\r\n", "PUBSUB", "NUMPAT")
}
