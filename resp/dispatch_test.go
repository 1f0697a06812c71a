package resp

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// The server has a fast path for a series of pipelined requests with the same command. In every state of the session,
// the series must produce the same replies and statistics as the requests sent one by one.
func TestCommandSeriesMatchesIndividualRequests(t *testing.T) {
	tier.Medium(t)
	var requests [][]string
	for name := range strings.FieldsSeq("SET GET INCR get STRLEN NOSUCH PING GET HGET DEL GET") {
		for i := range 40 {
			words := []string{name, []string{fmt.Sprint("k", i), "list", "large", "absent"}[max(0, i%11-7)]}
			if name == "SET" {
				words = []string{name, fmt.Sprint("k", i), strings.Repeat("7", i)}
			}
			requests = append(requests, words)
		}
	}
	for _, session := range []string{
		"PING", "tickets", "SELECT 3", "HELLO 3", "MULTI", "CLIENT REPLY OFF", "CLIENT REPLY SKIP",
		"CLIENT TRACKING ON", "AUTH some pw",
		"CONFIG SET notify-keyspace-events KEAm", "CONFIG SET maxmemory 1", "SUBSCRIBE news",
	} {
		t.Run(session, func(t *testing.T) {
			alone, together := runRequests(t, session, requests, 1), runRequests(t, session, requests, len(requests))
			for i := range alone {
				if at := firstDifference(alone[i], together[i]); at >= 0 {
					t.Errorf("part %d from byte %d on:\none by one %.200q\nin series  %.200q",
						i, at, alone[i][at:], together[i][at:])
				}
			}
		})
	}
}

func firstDifference(a, b string) int {
	for i := range max(len(a), len(b)) {
		if i >= len(a) || i >= len(b) || a[i] != b[i] {
			return i
		}
	}
	return -1
}

// runRequests sends the requests in pipelines of the given depth. It returns the replies, the messages that a
// subscriber received, and the command statistics.
func runRequests(t *testing.T, session string, requests [][]string, depth int) [3]string {
	h, beside := newBackgroundHarness(t)
	c, other, listener := h.dial(), h.dial(), h.dial()
	other.do("ACL", "SETUSER", "some", "on", ">pw", "~k1*", "+@all")
	other.do("RPUSH", "list", "a")
	other.do("SETRANGE", "large", fmt.Sprint(2*readReplyMax), "x")
	listener.do("PSUBSCRIBE", "*")
	if h.rep.completesAtOnce = session != "tickets"; h.rep.completesAtOnce {
		c.do(strings.Fields(session)...)
	}
	for i, words := range requests {
		c.send(words...)
		if (i+1)%depth != 0 {
			continue
		}
		for busy := true; busy; busy = len(c.sock.in) > 0 || c.hasUnparsedInput || !c.queue.Empty() || c.out.Len() > 0 {
			h.turn(c)
			for len(h.rep.proposed) > 0 {
				if err := h.rep.applyOldest(); err != nil {
					t.Fatal(err)
				}
			}
			for h.rep.completeReadRound(); len(*beside) > 0; *beside = (*beside)[1:] {
				(*beside)[0]()
			}
		}
	}
	h.rep.completesAtOnce = true
	counts := regexp.MustCompile(`(cmdstat_\S+?|rejected_|failed_)calls=\d+|errorstat\S+|(total_commands|keyspace_)\S+`)
	counted := counts.FindAllString(other.do("INFO", "everything"), -1)
	if !c.replyOff { // With CLIENT REPLY OFF, the suppressed replies are not always counted.
		counted = append(counted, fmt.Sprint(h.srv.meter.replyLatencies.Total))
	}
	return [3]string{c.takeOutput(), listener.takeOutput(), fmt.Sprint(counted)}
}

// Pipelined ONCE requests take the fast path for a series only while their session and command stay the same. Pipelined
// transactions reuse each other's memory only after their replies. Both must give the same results as single requests.
func TestPipelineOfOnceAndTransactions(t *testing.T) {
	tier.Medium(t)
	h, _ := newBackgroundHarness(t)
	id := h.dial().newSession()
	var requests [][]string
	for i := range 120 {
		name := []string{"INCR", "GET", "incr"}[i/20%3]
		words := []string{"ONCE", id, fmt.Sprint(1 + i%100), name, fmt.Sprint("k", i%10)}
		wrong := []string{"", id[:29] + "x", "0", "PING", "list"}
		if i%7 == 6 {
			words[1+i%4] = wrong[1+i%4]
		}
		requests = append(requests, words)
	}
	for i := range 40 {
		requests = append(requests, []string{"MULTI"})
		for j := range i % 6 {
			key := fmt.Sprint("t", j)
			if i%3 > 0 {
				requests = append(requests, []string{"SET", key, strings.Repeat(fmt.Sprint(i), i*j*3), "GET"})
			}
			requests = append(requests, []string{"GET", fmt.Sprint("t", i%4)})
		}
		requests = append(requests, []string{"EXEC"})
	}
	for len(requests)%25 != 0 {
		requests = append(requests, []string{"PING"})
	}
	for _, session := range []string{"PING", "tickets", "HELLO 3", "AUTH some pw", "CONFIG SET maxmemory 1"} {
		alone, together := runRequests(t, session, requests, 1), runRequests(t, session, requests, 25)
		for i := range alone {
			if at := firstDifference(alone[i], together[i]); at >= 0 {
				t.Errorf("%s, part %d from byte %d on:\none by one %.200q\ntogether   %.200q",
					session, i, at, alone[i][at:], together[i][at:])
			}
		}
	}
}
