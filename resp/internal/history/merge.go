package history

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/binread"
	"github.com/laurocaetano/foxtail/resp/internal/peerrecord"
	"github.com/laurocaetano/foxtail/resp/stats"
)

const (
	// eventAgeMax is the age above which an event is no longer reported.
	eventAgeMax = time.Hour
	// duplicateWindow is the time within which all nodes are expected to observe the same event.
	duplicateWindow = 10 * time.Second
)

// Encode returns the samples and events of this node since a Unix time, as one part for Reply. Each text is a sample or
// an event. Later versions may append numbers to a sample or texts to an event, which readers must ignore.
//
//	sample = 's' | WaitCounts | uvarint*
//	event  = 'e' | text*
func (h *Recorder) Encode(sinceSec int64) (texts []string) {
	for _, x := range h.samples.Since(uint32(min(sinceSec/stats.SamplePeriod, math.MaxUint32))) {
		b := append([]byte{'s'}, x.Waits[:]...)
		for _, n := range []uint32{x.Slot, x.Requests, x.Writes, x.Errors, x.Evicted, x.Clients} {
			b = binary.AppendUvarint(b, uint64(n))
		}
		b = binary.AppendUvarint(b, x.Memory)
		for _, n := range []uint32{x.Nodes, x.Shard, x.Shards} {
			b = binary.AppendUvarint(b, uint64(n))
		}
		texts = append(texts, string(b))
	}
	_, nowMs := h.Now()
	oldest := max(sinceSec*1000, nowMs-eventAgeMax.Milliseconds())
	for _, x := range h.events {
		if x.unixMs >= oldest {
			texts = append(texts, "e"+peerrecord.Encode(x.fields()))
		}
	}
	return texts
}

// Reply merges the parts that Encode has returned on each node, and writes the reply of RAFT HISTORY. Reply ignores
// texts that it cannot decode.
func Reply(r engine.Reply, parts [][]string, nowUnixMs int64) {
	m := merged{slots: map[uint32]*slotSum{}}
	for _, part := range parts {
		m.add(part)
	}
	// A sample that became due within the last second is omitted, because other nodes may not have taken theirs yet.
	m.reply(r, uint32((nowUnixMs-1000)/1000/stats.SamplePeriod))
}

// merged is the combined history of all nodes.
type merged struct {
	slots  map[uint32]*slotSum
	events []observedEvent
	parts  int // the number of nodes that were added
}

// observedEvent is an event in the history of one node.
type observedEvent struct {
	event
	observer int // the number of the node's part
}

// slotSum combines the samples of all nodes for one period. Replicas hold and evict the same keys, so memory and
// evicted are the maximum over the nodes. The other fields are sums.
type slotSum struct {
	requests, writes, errors, evicted, clients, memory uint64
	waits                                              [stats.WaitSteps]float64

	// A node loses its samples when it stops, so fewer nodes may report a period than ran during that period.
	reported, running uint64

	measuredShards []uint64 // the shards whose data the samples have measured
	shards         uint64   // the highest number of shards that any node reports
}

// missingShards returns the number of shards whose data no sample of the period has measured.
func (s *slotSum) missingShards() uint64 {
	return s.shards - min(uint64(len(s.measuredShards)), s.shards)
}

func (m *merged) add(part []string) {
	m.parts++
	for _, text := range part {
		switch {
		case text == "":
		case text[0] == 's':
			m.addSample(text[1:])
		case text[0] == 'e':
			m.addEvent(text[1:])
		}
	}
}

// addEvent adds one node's event, in the format of Recorder.Encode. It ignores a truncated event.
func (m *merged) addEvent(text string) {
	var x event
	if peerrecord.Decode(text, x.fields()) {
		m.events = append(m.events, observedEvent{x, m.parts})
	}
}

// addSample adds one node's sample, in the format of Recorder.Encode, to the totals of its period (slot). It ignores a
// truncated sample.
func (m *merged) addSample(text string) {
	var waits stats.WaitCounts
	if len(text) < len(waits) {
		return
	}

	r := binread.Reader{Rest: []byte(text[copy(waits[:], text):])}
	period := uint32(r.Uvarint())
	requests, writes, errors := r.Uvarint(), r.Uvarint(), r.Uvarint()
	evicted, clients, memory := r.Uvarint(), r.Uvarint(), r.Uvarint()
	nodes, shard, shards := r.Uvarint(), r.Uvarint(), r.Uvarint()
	if r.Failed {
		return
	}

	slot := m.slots[period]
	if slot == nil {
		slot = &slotSum{}
		m.slots[period] = slot
	}
	// Replicas hold and evict the same keys, so evicted and memory are maxima instead of sums.
	slot.requests += requests
	slot.writes += writes
	slot.errors += errors
	slot.evicted = max(slot.evicted, evicted)
	slot.clients += clients
	slot.memory = max(slot.memory, memory)
	waits.AddTo(&slot.waits)
	slot.reported++
	slot.running = max(slot.running, slot.reported, nodes)

	if hasMeasuredData := shard != 0; hasMeasuredData && !slices.Contains(slot.measuredShards, shard) {
		slot.measuredShards = append(slot.measuredShards, shard)
	}
	slot.shards = max(slot.shards, shards)
}

// reply writes the reply of RAFT HISTORY: the load samples up to and including the period numbered newest, and then
// the events.
func (m *merged) reply(r engine.Reply, newest uint32) {
	var slots []uint32
	for slot := range m.slots {
		if slot <= newest {
			slots = append(slots, slot)
		}
	}
	slices.Sort(slots)

	r.Map(2)
	r.BulkString("samples")
	r.Array(len(slots))
	for _, slot := range slots {
		x := m.slots[slot]
		waitMicros := func(p float64) uint64 { return uint64(stats.WaitPercentile(&x.waits, p).Microseconds()) }
		missingNodes := x.running - x.reported
		fields := []uint64{uint64(slot) * stats.SamplePeriod, x.requests, x.writes, x.errors, x.evicted, x.clients,
			x.memory, waitMicros(50), waitMicros(99), waitMicros(99.9), missingNodes, x.missingShards()}
		r.Array(len(fields))
		for _, n := range fields {
			r.Int(int64(n))
		}
	}

	events := m.distinctEvents()
	r.BulkString("events")
	r.Array(len(events))
	for _, x := range events {
		r.Array(6)
		r.Int(x.unixMs)
		r.BulkString(x.kind)
		r.BulkString(x.node)
		r.BulkString(x.detail)
		r.BulkString(x.name)
		r.BulkString(x.address)
	}
}

// distinctEvents returns the events in the order of time. An event that several nodes have observed appears once, but
// two events that the same node has observed are never the same.
func (m *merged) distinctEvents() (distinct []event) {
	slices.SortStableFunc(m.events, func(a, b observedEvent) int { return cmp.Compare(a.unixMs, b.unixMs) })

	var observers [][]int // for each element of distinct, the nodes that have reported it
next:
	for _, x := range m.events {
		for i, earlier := range distinct {
			if x.repeats(earlier) && !slices.Contains(observers[i], x.observer) {
				observers[i] = append(observers[i], x.observer)
				continue next
			}
		}
		distinct = append(distinct, x.event)
		observers = append(observers, []int{x.observer})
	}
	return distinct
}

// repeats reports whether e can be another node's observation of an earlier event. The term identifies an election,
// however late a paused node learns of it.
func (e *event) repeats(earlier event) bool {
	if e.kind != earlier.kind || e.node != earlier.node {
		return false
	}
	if e.kind == eventLeader {
		return e.detail == earlier.detail
	}
	return e.unixMs-earlier.unixMs < duplicateWindow.Milliseconds()
}
