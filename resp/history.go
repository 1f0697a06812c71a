package resp

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/binread"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/stats"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// history is the last hour of this node: what it did, in steps of ten seconds, and what happened.
type history struct {
	*env
	meter   *meter
	clients *clients

	samples stats.History
	next    time.Duration // when the next sample is due
	last    sampleCounters

	events  []event // the oldest first
	members map[uint64]*memberSeen
	leader  leaderSeen
	flags   map[string]int64 // what is so now, of the events that have an end, and since when
	saved   int64            // SnapshotLastUnixMs

	followers  map[followerID]followerSeen // of the groups that this node leads
	leaderless map[uint32]time.Duration    // since when a group has had no leader
}

func (h *history) init(e *env, meter *meter, clients *clients, memory *maxMemory) {
	*h = history{env: e, meter: meter, clients: clients}
	e.flushing.Add(func(now time.Duration) turn.Wake {
		st := e.replica.Status()
		h.look(e.now, &st, e.gate.Has(flow.MemoryFull), e.replica.Operator())
		return turn.After(now + time.Second)
	})
	e.flushing.Add(func(time.Duration) turn.Wake { return turn.At(h.takeSample()) })
}

// sampleCounters are counters at the last sample.
type sampleCounters struct{ requests, pages, writes, errors, evicted uint64 }

// event is something that happened to a node.
type event struct {
	unixMs int64
	kind   string // eventDown ...
	node   string // its ID
	detail string
}

func (e *event) values() []any { return []any{&e.unixMs, &e.kind, &e.node, &e.detail} }

// Kinds of events, as RAFT HISTORY has them.
const (
	eventDown       = "down"
	eventBack       = "back"
	eventLeader     = "leader"
	eventSnapshot   = "snapshot"
	eventDiskFull   = "disk-full"
	eventDiskFree   = "disk-free"
	eventMemoryFull = "memory-full"
	eventMemoryFree = "memory-free"
)

const (
	eventsMax   = 64
	eventsSame  = 10 * time.Second // nodes that notice the same do so within this time
	historyTime = time.Hour
)

// memberSeen is another node, as seen from here.
type memberSeen struct {
	active bool
	since  int64 // unix ms; 0: since before this node has looked
}

type leaderSeen struct {
	number, term uint64 // number is 0 if there is none
	since        int64
}

// takeSample adds a sample when one is due, at the same time at all nodes, and returns when the next one is.
func (h *history) takeSample() (wake time.Duration) {
	if h.now.Mono < h.next {
		return h.next
	}
	now := sampleCounters{requests: h.stats.Commands, pages: h.meter.pageWaits.Total, errors: h.stats.Errors,
		evicted: uint64(h.engine().Stats().EvictedKeys)}
	h.meter.table.each(func(c *command) {
		if c.kind == kindWrite {
			now.writes += c.stats.Calls
		}
	})
	sample := stats.Sample{Clients: uint32(len(h.clients.byID)), Memory: uint64(h.engine().MemoryUsed()),
		Waits: h.meter.waits.Take()}
	h.add(h.now, now, sample, h.now.Mono-h.started.Mono < time.Second)
	return h.next
}

// add completes a sample with what the counters have grown by, and keeps it, unless the node has just started.
func (h *history) add(at Instant, now sampleCounters, sample stats.Sample, isStart bool) {
	const periodMs = stats.SamplePeriod * 1000
	h.next = at.Mono + time.Duration(periodMs-at.UnixMs%periodMs)*time.Millisecond
	grown := func(now, last uint64) uint32 {
		if now < last { // CONFIG RESETSTAT
			last = 0
		}
		return uint32(min(now-last, math.MaxUint32))
	}
	requests := grown(now.requests, h.last.requests)
	sample.Slot, sample.Requests = uint32(at.UnixMs/periodMs), requests-min(grown(now.pages, h.last.pages), requests)
	sample.Writes, sample.Errors, sample.Evicted = grown(now.writes, h.last.writes), grown(now.errors, h.last.errors), grown(now.evicted, h.last.evicted)
	if h.last = now; !isStart {
		h.samples.Add(sample)
	}
}

// look notes what has happened since it last looked, a second ago or so. disk may be nil.
func (h *history) look(now Instant, st *Status, isFull bool, disk interface{ Snapshots() []SnapshotInfo }) {
	g := st.data()
	if h.members == nil {
		h.members, h.flags = map[uint64]*memberSeen{}, map[string]int64{}
	}
	for i := range g.Members {
		m := &g.Members[i]
		seen := h.members[m.Number]
		switch {
		case m.Number == st.Number:
		case seen == nil:
			h.members[m.Number] = &memberSeen{active: m.Active}
		case seen.active != m.Active:
			kind := eventDown
			if m.Active {
				kind = eventBack
			}
			if seen.since != 0 || !m.Active { // else this node is the one that has started
				h.happened(now, kind, m.ID, "")
			}
			*seen = memberSeen{m.Active, now.UnixMs}
		}
	}
	if g.Leader != h.leader.number || h.leader.since == 0 {
		term := h.leader.term
		if m := g.member(g.Leader); m != nil {
			if term != 0 && term != g.Term { // else this node is new, or has lost a link
				h.happened(now, eventLeader, m.ID, "")
			}
			term = g.Term
		}
		h.leader = leaderSeen{g.Leader, term, now.UnixMs}
	}
	h.watchMembers(st, now.Mono)
	h.noteFlag(now, eventDiskFull, eventDiskFree, st.NodeID, st.DiskError != "")
	h.noteFlag(now, eventMemoryFull, eventMemoryFree, st.NodeID, isFull)
	if st.SnapshotLastUnixMs != h.saved {
		h.saved = st.SnapshotLastUnixMs
		size := ""
		if disk != nil {
			if list := disk.Snapshots(); len(list) > 0 {
				size = strconv.FormatInt(list[len(list)-1].Bytes, 10)
			}
		}
		h.happened(now, eventSnapshot, st.NodeID, size)
	}
}

// noteFlag notes when something begins, and when it ends.
func (h *history) noteFlag(now Instant, begins, ends, node string, on bool) {
	switch was := h.flags[begins] != 0; {
	case on && !was:
		h.flags[begins] = now.UnixMs
		h.happened(now, begins, node, "")
	case was && !on:
		delete(h.flags, begins)
		h.happened(now, ends, node, "")
	}
}

// durations returns for how many seconds this node has had its leader, or none, and for how long what is wrong
// has been so. Names are those of RAFT STATUS.
func (h *history) durations(now Instant, st *Status) (texts []string) {
	add := func(name string, since int64) {
		if since != 0 {
			texts = append(texts, name, strconv.FormatInt(max(now.UnixMs-since, 0)/1000, 10))
		}
	}
	add("leader_seconds", h.leader.since)
	add("disk_full_seconds", h.flags[eventDiskFull])
	add("memory_full_seconds", h.flags[eventMemoryFull])
	for _, m := range st.data().Members {
		if seen := h.members[m.Number]; seen != nil && !seen.active {
			add(peerDown+m.ID, seen.since)
		}
	}
	return texts
}

func (h *history) happened(now Instant, kind, node, detail string) {
	if len(h.events) == eventsMax {
		h.events = slices.Delete(h.events, 0, 1)
	}
	h.events = append(h.events, event{now.UnixMs, kind, node, detail})
}

var _ = sessionCommand("raft|history", -2, admin|engine.NoMulti, cmdRaftHistory).onAllNodes(answerRaftHistory)

// cmdRaftHistory replies with what all nodes together have done, and with what has happened.
func cmdRaftHistory(c *Conn, args [][]byte, r engine.Reply) {
	if _, e := parseSince(args); e != "" {
		r.Err(e)
		return
	}
	c.askOthers(args, r, func(r engine.Reply, replies [][]string) {
		sum := historySum{slots: map[uint32]*slotSum{}}
		for _, part := range append(replies, answerRaftHistory(c.srv, args)) {
			sum.add(part)
		}
		// The other nodes may not have taken the newest sample yet.
		sum.reply(r, uint32((c.srv.now.UnixMs-1000)/1000/stats.SamplePeriod))
	})
}

func parseSince(args [][]byte) (unixSec int64, e engine.Error) {
	if len(args) == 2 {
		return 0, ""
	}
	n, ok := value.ParseInt(args[2])
	if !ok || n < 0 || len(args) > 3 {
		return 0, "ERR RAFT HISTORY takes a Unix time in seconds"
	}
	return n, ""
}

func answerRaftHistory(s *Server, args [][]byte) []string {
	since, e := parseSince(args)
	if e != "" {
		return nil
	}
	s.history.takeSample()
	return s.history.encode(s.now, since)
}

// encode encodes what this node knows from a time on. Each text is a sample or an event; later versions
// may add numbers or texts at its end.
//
//	sample = 's' | WaitCounts | uvarint*
//	event  = 'e' | text*
func (h *history) encode(now Instant, sinceSec int64) (texts []string) {
	for _, x := range h.samples.Since(uint32(min(sinceSec/stats.SamplePeriod, math.MaxUint32))) {
		b := append([]byte{'s'}, x.Waits[:]...)
		for _, n := range []uint64{uint64(x.Slot), uint64(x.Requests), uint64(x.Writes), uint64(x.Errors), uint64(x.Evicted), uint64(x.Clients), x.Memory} {
			b = binary.AppendUvarint(b, n)
		}
		texts = append(texts, string(b))
	}
	oldest := max(sinceSec*1000, now.UnixMs-historyTime.Milliseconds())
	for _, x := range h.events {
		if x.unixMs >= oldest {
			texts = append(texts, "e"+encodeRecord(&x))
		}
	}
	return texts
}

// historySum puts the parts of all nodes together.
type historySum struct {
	slots  map[uint32]*slotSum
	events []event
}

type slotSum struct {
	requests, writes, errors, evicted, clients, memory uint64
	waits                                              [stats.WaitSteps]float64
}

func (h *historySum) add(part []string) {
	for _, text := range part {
		switch {
		case text == "":
		case text[0] == 's':
			h.addSample(text[1:])
		case text[0] == 'e':
			if x := (event{}); decodeRecord(text[1:], &x) {
				h.events = append(h.events, x)
			}
		}
	}
}

func (h *historySum) addSample(text string) {
	var waits stats.WaitCounts
	if len(text) < len(waits) {
		return
	}
	r := binread.Reader{Rest: []byte(text[copy(waits[:], text):])}
	var n [7]uint64
	for i := range n {
		n[i] = r.Uvarint()
	}
	if r.Failed {
		return
	}
	slot := h.slots[uint32(n[0])]
	if slot == nil {
		slot = &slotSum{}
		h.slots[uint32(n[0])] = slot
	}
	slot.requests += n[1]
	slot.writes += n[2]
	slot.errors += n[3]
	slot.evicted = max(slot.evicted, n[4])
	slot.clients += n[5]
	slot.memory = max(slot.memory, n[6])
	waits.AddTo(&slot.waits)
}

func (h *historySum) reply(r engine.Reply, newest uint32) {
	var slots []uint32
	for slot := range h.slots {
		if slot <= newest {
			slots = append(slots, slot)
		}
	}
	slices.Sort(slots)
	r.Map(2)
	r.BulkString("samples")
	r.Array(len(slots))
	for _, slot := range slots {
		x := h.slots[slot]
		usec := func(p float64) uint64 { return uint64(stats.WaitPercentile(&x.waits, p).Microseconds()) }
		fields := []uint64{uint64(slot) * stats.SamplePeriod, x.requests, x.writes, x.errors, x.evicted, x.clients, x.memory, usec(50), usec(99), usec(99.9)}
		r.Array(len(fields))
		for _, n := range fields {
			r.Int(int64(n))
		}
	}
	events := h.distinctEvents()
	r.BulkString("events")
	r.Array(len(events))
	for _, x := range events {
		r.Array(4)
		r.Int(x.unixMs)
		r.BulkString(x.kind)
		r.BulkString(x.node)
		r.BulkString(x.detail)
	}
}

// distinctEvents returns the events by time, without those that several nodes have noticed.
func (h *historySum) distinctEvents() (distinct []event) {
	slices.SortStableFunc(h.events, func(a, b event) int { return cmp.Compare(a.unixMs, b.unixMs) })
	for _, x := range h.events {
		if !slices.ContainsFunc(distinct, func(y event) bool {
			return x.kind == y.kind && x.node == y.node && x.unixMs-y.unixMs < eventsSame.Milliseconds()
		}) {
			distinct = append(distinct, x)
		}
	}
	return distinct
}
