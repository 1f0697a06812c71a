package resp

import (
	"bufio"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/resp/client"
)

// sentinelListener is a client that subscribes to all Sentinel events at the second of three nodes.
type sentinelListener struct {
	*testConn
	group *nodestatus.Group
}

func listenToSentinel(t *testing.T, leader uint64) sentinelListener {
	h := newHarness(t, "--bind", "10.0.0.2", "--sentinel-port", "26379", "--sentinel-master-name", "shop")
	h.rep.status = Status{NodeID: "b", Number: 2,
		Groups: []nodestatus.Group{{Group: 1, Leader: leader, Members: []nodestatus.Member{
			{ID: "a", Number: 1, Host: "10.0.0.1", Port: 6379, Active: true},
			{ID: "b", Number: 2, Host: "10.0.0.2", Port: 6379, Active: true},
			{ID: "c", Number: 3, Host: "10.0.0.3", Port: 6379, SentinelPort: 26379, Active: true},
		}}}}
	h.rep.isFollower = true
	h.listenerMode = Sentinel

	l := sentinelListener{h.dial(), &h.rep.status.Groups[0]}
	l.do("PSUBSCRIBE", "*")
	l.expectEvents(time.Second)
	return l
}

// expectEvents advances the clock by within, and checks that the listener received exactly the wanted events.
func (l sentinelListener) expectEvents(within time.Duration, want ...string) {
	l.h.t.Helper()
	for range within / samplePeriod {
		l.h.now.Mono += samplePeriod
		l.h.turn()
	}

	var got []string
	for in := bufio.NewReader(strings.NewReader(l.takeOutput())); ; {
		message, err := client.ReadReply(in, 0)
		if err != nil {
			break
		}
		got = append(got, message.Elems[2].Str+" "+message.Elems[3].Str)
	}
	if !slices.Equal(got, want) {
		l.h.t.Errorf("got the events %q, want %q", got, want)
	}
}

func TestSentinelAnnouncesNodesThatLeaveAndReturn(t *testing.T) {
	const (
		replica  = " slave 10.0.0.3:6379 10.0.0.3 6379 @ shop 10.0.0.1 6379"
		sentinel = " sentinel c 10.0.0.3 26379 @ shop 10.0.0.1 6379"
	)
	l := listenToSentinel(t, 1)

	l.group.Members[2].Active = false
	l.expectEvents(time.Second, "+sdown"+replica, "+sdown"+sentinel)

	l.group.Members[2].Active = true
	l.expectEvents(time.Second, "+slave"+replica, "-sdown"+replica, "+sentinel"+sentinel, "-sdown"+sentinel)
}

func TestSentinelAnnouncesTheLeaderAfterEachTimeWithoutOne(t *testing.T) {
	const (
		second = "+slave slave 10.0.0.2:6379 10.0.0.2 6379 @ shop 10.0.0.1 6379"
		third  = "+slave slave 10.0.0.3:6379 10.0.0.3 6379 @ shop 10.0.0.1 6379"
	)
	l := listenToSentinel(t, 0)

	l.group.Leader = 1
	l.expectEvents(time.Second, "+switch-master shop 10.0.0.2 6379 10.0.0.1 6379", second, third)

	l.group.Leader = 0
	l.expectEvents(2 * substituteDelay)

	l.group.Leader = 1
	l.expectEvents(time.Second, "+switch-master shop 10.0.0.1 6379 10.0.0.1 6379", second, third)
}

func TestSentinelSwitchesMasterWhenTheLeaderStaysUnavailable(t *testing.T) {
	l := listenToSentinel(t, 1)

	l.group.Members[0].Serving.Unavailable = true
	l.expectEvents(substituteDelay, "+sdown master shop 10.0.0.1 6379")
	l.expectEvents(time.Second, "+switch-master shop 10.0.0.1 6379 10.0.0.2 6379",
		"+slave slave 10.0.0.3:6379 10.0.0.3 6379 @ shop 10.0.0.2 6379")
}
