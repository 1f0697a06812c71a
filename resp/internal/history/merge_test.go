package history

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/stats"
)

// observer is a node whose clock and running nodes a test sets.
type observer struct {
	*Recorder
	now   time.Duration
	nodes uint32
}

func newObserver() *observer {
	o := &observer{nodes: 3}
	o.Recorder = New(Env{
		Now:     func() (time.Duration, int64) { return o.now, 1_000_000 + o.now.Milliseconds() },
		Measure: func() (Counters, stats.Sample) { return Counters{}, stats.Sample{Nodes: o.nodes} },
	})
	o.see(0, 1, 1, true)
	o.TakeSample()
	return o
}

// see observes the leader, and whether the member c is connected, at a time in seconds.
func (o *observer) see(seconds int, leader, term uint64, isConnected bool) {
	o.now = time.Duration(seconds) * time.Second
	o.Observe(&Observation{Leader: leader, Term: term,
		Members: []Member{member("a", 1, true), member("b", 2, true), member("c", 3, isConnected)}})
}

func member(name string, number uint64, isActive bool) Member {
	return Member{ID: name, Number: number, IsActive: isActive, Name: name, Address: name + ":6379"}
}

func merge(observers ...*observer) *merged {
	m := &merged{slots: map[uint32]*slotSum{}}
	for _, o := range observers {
		m.add(o.Encode(0))
	}
	return m
}

func expectEvents(t *testing.T, want string, observers ...*observer) {
	t.Helper()
	var got []string
	for _, e := range merge(observers...).distinctEvents() {
		got = append(got, strings.TrimSpace(fmt.Sprint(e.kind, " ", e.node, " ", e.detail)))
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("the events are %q, want %s", got, want)
	}
}

func TestQuickChangesAreSeparateEvents(t *testing.T) {
	first, second := newObserver(), newObserver()
	for delay, o := range []*observer{first, second} {
		o.see(2+delay, 2, 2, false)
		o.see(4+delay, 1, 3, true)
		o.see(6+delay, 2, 4, false)
	}
	expectEvents(t, "down c, leader b 2, back c, leader a 3, down c, leader b 4", first, second)
}

func TestElectionThatAPausedNodeSeesLateIsOneEvent(t *testing.T) {
	running, paused := newObserver(), newObserver()
	running.see(2, 2, 2, true)
	paused.see(22, 2, 2, true)
	expectEvents(t, "leader b 2", running, paused)
}

func TestSamplesCountTheMissingNodes(t *testing.T) {
	first, second, stopping := newObserver(), newObserver(), newObserver()
	for i, nodes := range []uint32{3, 2, 2} {
		for _, o := range []*observer{first, second, stopping} {
			o.now = time.Duration(i+1) * stats.SamplePeriod * time.Second
			o.nodes = nodes
			if o != stopping || nodes == 3 {
				o.TakeSample()
			}
		}
	}

	for want, m := range map[string]*merged{"[0 1 0]": merge(first, second, stopping), "[1 1 0]": merge(first, second)} {
		var missing []uint64
		for slot := uint32(101); slot <= 103; slot++ {
			missing = append(missing, m.slots[slot].running-m.slots[slot].reported)
		}
		if got := fmt.Sprint(missing); got != want {
			t.Errorf("the samples lack %s nodes, want %s", got, want)
		}
	}
}

func TestSamplesCountTheMissingShards(t *testing.T) {
	// sample returns a node's sample in a cluster of three shards.
	sample := func(shard uint32) string {
		o := newObserver()
		o.Measure = func() (Counters, stats.Sample) {
			return Counters{}, stats.Sample{Shard: shard, Shards: 3}
		}
		o.now = stats.SamplePeriod * time.Second
		o.TakeSample()
		return o.Encode(0)[0]
	}

	for name, c := range map[string]struct {
		samples []string
		want    uint64
	}{
		"all shards":                    {[]string{sample(1), sample(2), sample(3)}, 0},
		"a shard is down":               {[]string{sample(1), sample(1), sample(3)}, 1},
		"two shards have stopped":       {[]string{sample(1)}, 2},
		"a shard loads its data":        {[]string{sample(1), sample(0), sample(3)}, 1},
		"a sample has a further number": {[]string{sample(1), sample(2), sample(3) + "\x03"}, 0},
	} {
		m := merge()
		m.add(c.samples)
		if got := m.slots[101].missingShards(); got != c.want {
			t.Errorf("%s: %d shards are missing, want %d", name, got, c.want)
		}
	}
}

func TestSuccessorOfAMemberIsBack(t *testing.T) {
	o := newObserver()
	o.see(2, 1, 1, false)
	successor := member("c", 4, true)
	successor.ID = "new-c"
	o.Observe(&Observation{Members: []Member{successor, member("d", 5, true)}})
	expectEvents(t, "down c, back new-c", o)
}

func TestFirstLeaderIsAnEventOnlyAtTheWinner(t *testing.T) {
	for own, want := range map[uint64]string{1: "leader a 7", 2: ""} {
		o := &observer{Recorder: New(newObserver().Env)}
		seen := Observation{Self: Member{Number: own}, Term: 7, Members: []Member{{Number: 1, IsActive: true}}}
		o.Observe(&seen)
		seen.Leader = 1
		o.Observe(&seen) // The leader's record is not known yet.
		seen.Members[0] = member("a", 1, true)
		o.Observe(&seen)
		o.Observe(&seen)
		expectEvents(t, want, o)
	}
}
