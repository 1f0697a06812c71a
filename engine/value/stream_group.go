package value

import (
	"cmp"
	"math"
	"slices"
	"unsafe"
)

// StreamGroup is a consumer group.
type StreamGroup struct {
	token *cowToken
	Name  string
	Last  StreamID // of the last entry that was delivered
	// Read is entries-read in XINFO: how many entries were ever added up to Last;
	// ReadUnknown if removed entries make it impossible to say.
	Read      int64
	Pending   PendingTree
	Consumers ConsumerTree
	Released  int // pending entries of no consumer

	// oldest has the same entries as Pending in the order of their delivery. It is nil until
	// something needs it, which it never does in most groups.
	oldest deliveryTree
}

const ReadUnknown = -1

// PendingEntry is an entry that was delivered to a consumer and not acknowledged yet. If the
// consumer has released it, it belongs to none, and DeliveredMs is the time of the release plus
// releasedMs, which is below zero: so released entries count as the oldest.
type PendingEntry struct {
	ID          StreamID
	Consumer    string
	DeliveredMs int64
	Deliveries  int64
}

const releasedMs = math.MinInt64 / 2

func (p PendingEntry) IsReleased() bool { return p.DeliveredMs < 0 }

// delivery is when a pending entry was delivered.
type delivery struct {
	ms int64
	id StreamID
}

func (a delivery) before(b delivery) bool { return a.ms < b.ms || a.ms == b.ms && a.id.Before(b.id) }

// StreamConsumer is a member of a group.
type StreamConsumer struct {
	token    *cowToken
	Name     string
	SeenMs   int64 // when it last tried to read or claim
	ActiveMs int64 // when it last got an entry; -1: never
	Pending  IDTree
}

type StreamGroupItem struct {
	Name  string
	Group *StreamGroup
}

type StreamConsumerItem struct {
	Name     string
	Consumer *StreamConsumer
}

// Estimates of memory, without the names.
const (
	groupBytesFixed    = 256
	consumerBytesFixed = 160
	pendingBytes       = 96
)

// viewString returns b as a string without a copy, for a lookup. It changes with b.
func viewString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Group returns a group, to be read only; nil if there is none.
func (s *Stream) Group(name []byte) *StreamGroup {
	x, _ := s.Groups.Get(StreamGroupItem{Name: viewString(name)})
	return x.Group
}

// MutableGroup returns g, or a copy in its place if a clone shares it.
func (s *Stream) MutableGroup(g *StreamGroup) *StreamGroup {
	if g.token == s.token {
		return g
	}
	c := *g
	c.token = s.token
	c.Pending, c.Consumers = g.Pending.Copy(), g.Consumers.Copy()
	if g.oldest.Exists() {
		c.oldest = g.oldest.Copy()
	}
	s.Groups.Set(StreamGroupItem{c.Name, &c})
	return &c
}

// AddGroup adds a group and returns it; nil if there is one of that name.
func (s *Stream) AddGroup(name []byte, last StreamID, read int64) *StreamGroup {
	if s.Group(name) != nil {
		return nil
	}
	g := &StreamGroup{
		token: s.token, Name: string(name), Last: last, Read: read,
		Pending:   newPendingTree(func(a, b PendingEntry) bool { return a.ID.Before(b.ID) }),
		Consumers: newConsumerTree(func(a, b StreamConsumerItem) bool { return a.Name < b.Name }),
	}
	s.Groups.Set(StreamGroupItem{g.Name, g})
	s.groupBytes += groupBytesFixed + len(g.Name)
	return g
}

// DropGroup removes a group.
func (s *Stream) DropGroup(g *StreamGroup) {
	s.Groups.Delete(StreamGroupItem{Name: g.Name})
	s.groupBytes -= groupBytesFixed + len(g.Name) + pendingBytes*g.Pending.Len()
	g.Consumers.Scan(func(x StreamConsumerItem) bool {
		s.groupBytes -= consumerBytesFixed + len(x.Name)
		return true
	})
}

// Consumer returns a consumer, to be read only; nil if there is none.
func (g *StreamGroup) Consumer(name []byte) *StreamConsumer {
	x, _ := g.Consumers.Get(StreamConsumerItem{Name: viewString(name)})
	return x.Consumer
}

// MutableConsumer returns u, or a copy in its place if a clone shares it. REQUIRES: g is
// from MutableGroup.
func (g *StreamGroup) MutableConsumer(u *StreamConsumer) *StreamConsumer {
	if u.token == g.token {
		return u
	}
	c := *u
	c.token = g.token
	c.Pending = u.Pending.Copy()
	g.Consumers.Set(StreamConsumerItem{c.Name, &c})
	return &c
}

// AddConsumer adds a consumer and returns it; nil if there is one of that name.
// REQUIRES: g is from MutableGroup.
func (s *Stream) AddConsumer(g *StreamGroup, name []byte, nowMs int64) *StreamConsumer {
	if g.Consumer(name) != nil {
		return nil
	}
	u := &StreamConsumer{
		token: g.token, Name: string(name), SeenMs: nowMs, ActiveMs: -1,
		Pending: newIDTree(StreamID.Before),
	}
	g.Consumers.Set(StreamConsumerItem{u.Name, u})
	s.groupBytes += consumerBytesFixed + len(u.Name)
	return u
}

// DropConsumer removes a consumer and its pending entries, and returns their number.
// REQUIRES: g is from MutableGroup.
func (s *Stream) DropConsumer(g *StreamGroup, u *StreamConsumer) int {
	u.Pending.Scan(func(id StreamID) bool {
		g.deletePending(id)
		return true
	})
	g.Consumers.Delete(StreamConsumerItem{Name: u.Name})
	s.groupBytes -= consumerBytesFixed + len(u.Name) + pendingBytes*u.Pending.Len()
	return u.Pending.Len()
}

// Deliver makes p pending for u, and for no other consumer. REQUIRES: g is from
// MutableGroup, u from MutableConsumer.
func (s *Stream) Deliver(g *StreamGroup, u *StreamConsumer, p PendingEntry) {
	p.Consumer = u.Name
	old, had := s.setPending(g, p)
	switch {
	case !had || old.IsReleased():
	case old.Consumer != u.Name:
		g.forget(old)
	default:
		return
	}
	u.Pending.Set(p.ID)
}

// Release makes p pending for no consumer, after all that were released before. REQUIRES: g is from
// MutableGroup.
func (s *Stream) Release(g *StreamGroup, p PendingEntry, nowMs int64) {
	p.Consumer, p.DeliveredMs = "", releasedMs+nowMs
	g.indexOldest()
	g.oldest.Descend(delivery{-1, StreamIDMax}, func(d delivery) bool {
		p.DeliveredMs = max(p.DeliveredMs, d.ms+1)
		return false
	})
	if old, had := s.setPending(g, p); had {
		g.forget(old)
	}
}

// released returns how many pending entries of all groups were released.
func (s *Stream) released() (n int) {
	s.Groups.Scan(func(x StreamGroupItem) bool {
		n += x.Group.Released
		return true
	})
	return n
}

// releasedEntries returns the pending entries that were released, the oldest release first.
func (g *StreamGroup) releasedEntries() (list []PendingEntry) {
	if g.Released == 0 {
		return nil
	}
	g.Pending.Scan(func(p PendingEntry) bool {
		if p.IsReleased() {
			list = append(list, p)
		}
		return true
	})
	slices.SortStableFunc(list, func(a, b PendingEntry) int { return cmp.Compare(a.DeliveredMs, b.DeliveredMs) })
	return list
}

// setPending adds or replaces a pending entry of the group, but not of a consumer.
func (s *Stream) setPending(g *StreamGroup, p PendingEntry) (old PendingEntry, had bool) {
	if old, had = g.Pending.Set(p); had {
		g.unindex(old)
	} else {
		s.groupBytes += pendingBytes
	}
	if p.IsReleased() {
		g.Released++
	}
	if g.oldest.Exists() {
		g.oldest.Set(delivery{p.DeliveredMs, p.ID})
	}
	return old, had
}

// deletePending removes a pending entry from the group, but not from its consumer.
func (g *StreamGroup) deletePending(id StreamID) (p PendingEntry, had bool) {
	if p, had = g.Pending.Delete(PendingEntry{ID: id}); had {
		g.unindex(p)
	}
	return p, had
}

// unindex removes an entry that is no longer in Pending from Released and oldest.
func (g *StreamGroup) unindex(p PendingEntry) {
	if p.IsReleased() {
		g.Released--
	}
	if g.oldest.Exists() {
		g.oldest.Delete(delivery{p.DeliveredMs, p.ID})
	}
}

// EachOldest calls f for the pending entries, those first that were delivered first, until f
// returns false. f must not change the group. Only the goroutine that changes the stream may call it.
func (g *StreamGroup) EachOldest(f func(p PendingEntry) bool) {
	g.indexOldest()
	g.oldest.Scan(func(d delivery) bool {
		p, _ := g.Pending.Get(PendingEntry{ID: d.id})
		return f(p)
	})
}

func (g *StreamGroup) indexOldest() {
	if g.oldest.Exists() {
		return
	}
	g.oldest = newDeliveryTree(delivery.before)
	g.Pending.Scan(func(p PendingEntry) bool {
		g.oldest.Set(delivery{p.DeliveredMs, p.ID})
		return true
	})
}

// forget removes a pending entry from its consumer, if it has one, but not from the group.
func (g *StreamGroup) forget(p PendingEntry) {
	if p.IsReleased() {
		return
	}
	x, _ := g.Consumers.Get(StreamConsumerItem{Name: p.Consumer})
	g.MutableConsumer(x.Consumer).Pending.Delete(p.ID)
}

// Acknowledge removes a pending entry and reports whether it was there. REQUIRES: g is
// from MutableGroup.
func (s *Stream) Acknowledge(g *StreamGroup, id StreamID) bool {
	p, had := g.deletePending(id)
	if had {
		g.forget(p)
		s.groupBytes -= pendingBytes
	}
	return had
}

// HasNew reports whether there is an entry after an ID.
func (s *Stream) HasNew(after StreamID) bool { return s.Length > 0 && after.Before(s.LastID()) }
