package value

// SentIDs remembers the entries that producers have added with IDs of their own (XADD IDMP), so
// that one that is sent again is not added again. Clones share its trees until either side changes.
type SentIDs struct {
	DurationMs int64 // how long it remembers an entry
	PerMax     int   // how many of one producer
	Added      int64 // IDs that were new
	Repeated   int64 // IDs that were known

	byID       sentTree
	byProducer sentTree // and by age
	byAge      sentTree
	producers  producerTree
	bytes      int
}

// Defaults, as in Redis, and what commands may set.
const (
	sentDurationMs     = 100_000
	sentPerMax         = 100
	SentDurationSecMax = 86_400
	SentPerMaxMax      = 10_000
)

// sentBytesMax bounds the memory of the IDs of one stream. Beyond it, the oldest are forgotten.
const (
	sentBytesMax = 64 << 20
	sentIDBytes  = 160 // without the ID
)

// sentID is an entry that a producer has added. It never changes.
type sentID struct {
	producer, id string
	entry        StreamID
}

func (x *sentID) before(y *sentID) bool {
	return x.producer < y.producer || x.producer == y.producer && x.id < y.id
}

// producer counts the IDs of a producer.
type producer struct {
	name string
	n    int
}

func newSentIDs() *SentIDs {
	s := &SentIDs{DurationMs: sentDurationMs, PerMax: sentPerMax}
	s.Forget()
	return s
}

// Forget removes all IDs.
func (s *SentIDs) Forget() {
	s.byID = newSentTree((*sentID).before)
	s.byProducer = newSentTree(func(a, b *sentID) bool {
		return a.producer < b.producer ||
			a.producer == b.producer && (a.entry.Before(b.entry) || a.entry == b.entry && a.id < b.id)
	})
	s.byAge = newSentTree(func(a, b *sentID) bool {
		return a.entry.Before(b.entry) || a.entry == b.entry && a.before(b)
	})
	s.producers = newProducerTree(func(a, b producer) bool { return a.name < b.name })
	s.bytes = 0
}

func (s *SentIDs) clone() *SentIDs {
	if s == nil {
		return nil
	}
	c := *s
	c.byID, c.byProducer, c.byAge, c.producers = s.byID.Copy(), s.byProducer.Copy(), s.byAge.Copy(), s.producers.Copy()
	return &c
}

// Len returns how many IDs there are, and of how many producers.
func (s *SentIDs) Len() (ids, producers int) { return s.byID.Len(), s.producers.Len() }

// Find returns the entry that a producer has added with an ID. s may be nil.
func (s *SentIDs) Find(producer, id []byte) (entry StreamID, found bool) {
	if s == nil {
		return StreamID{}, false
	}
	if x, ok := s.byID.Get(&sentID{producer: viewString(producer), id: viewString(id)}); ok {
		return x.entry, true
	}
	return StreamID{}, false
}

// add remembers an entry. REQUIRES: the ID is not there.
func (s *SentIDs) add(name, id []byte, entry StreamID) {
	p, known := s.producers.Get(producer{name: viewString(name)})
	if !known {
		p.name = string(name)
		s.bytes += sentIDBytes + len(name)
	}
	p.n++
	s.producers.Set(p)
	x := &sentID{p.name, string(id), entry}
	s.byID.Set(x)
	s.byProducer.Set(x)
	s.byAge.Set(x)
	s.bytes += sentIDBytes + len(id)
}

// limit forgets the oldest IDs of a producer, and of all, that are too many.
func (s *SentIDs) limit(name []byte) {
	for p, _ := s.producers.Get(producer{name: viewString(name)}); p.n > s.PerMax; p.n-- {
		var oldest *sentID
		s.byProducer.Ascend(&sentID{producer: p.name}, func(x *sentID) bool {
			oldest = x
			return false
		})
		s.remove(oldest)
	}
	for s.bytes > sentBytesMax {
		x, _ := s.byAge.Min()
		s.remove(x)
	}
}

func (s *SentIDs) remove(x *sentID) {
	s.byID.Delete(x)
	s.byProducer.Delete(x)
	s.byAge.Delete(x)
	s.bytes -= sentIDBytes + len(x.id)
	p, _ := s.producers.Get(producer{name: x.producer})
	if p.n--; p.n > 0 {
		s.producers.Set(p)
		return
	}
	s.producers.Delete(p)
	s.bytes -= sentIDBytes + len(p.name)
}

// eachProducer calls of for each producer, and after it each for its IDs, the oldest first.
func (s *SentIDs) eachProducer(of func(producer), each func(*sentID)) {
	pivot := &sentID{} // one for all producers, of which there may be millions
	s.producers.Scan(func(p producer) bool {
		of(p)
		pivot.producer = p.name
		s.byProducer.Ascend(pivot, func(x *sentID) bool {
			if x.producer == p.name {
				each(x)
			}
			return x.producer == p.name
		})
		return true
	})
}

// MutableSent returns what s remembers, to be changed.
func (s *Stream) MutableSent() *SentIDs {
	if s.Sent == nil {
		s.Sent = newSentIDs()
	}
	return s.Sent
}

// SetSentWindow sets for how many seconds a new stream remembers IDs, and how many of each producer. A value outside
// the permitted range leaves the default.
func (s *Stream) SetSentWindow(seconds, perMax int) {
	if ms := int64(seconds) * 1000; seconds > 0 && seconds <= SentDurationSecMax && ms != sentDurationMs {
		s.MutableSent().DurationMs = ms
	}
	if perMax > 0 && perMax <= SentPerMaxMax && perMax != sentPerMax {
		s.MutableSent().PerMax = perMax
	}
}

// AddSent remembers the last entry of s by the ID that its producer gave it.
func (s *Stream) AddSent(producer, id []byte) { s.RecordSent(producer, id, s.Last) }

// RecordSent remembers an entry by the ID that its producer gave it, instead of another entry with that ID.
func (s *Stream) RecordSent(producer, id []byte, entry StreamID) {
	sent := s.MutableSent()
	if old, had := sent.byID.Get(&sentID{producer: viewString(producer), id: viewString(id)}); had {
		sent.remove(old)
	}
	sent.add(producer, id, entry)
	sent.Added++
	sent.limit(producer)
}

// NextDeadlineMs returns when the first ID of a producer is forgotten; 0: there is none.
func (s *Stream) NextDeadlineMs() int64 {
	if s.Sent == nil {
		return 0
	}
	x, ok := s.Sent.byAge.Min()
	if !ok {
		return 0
	}
	return int64(min(x.entry.Ms, sentEntryMsMax)) + s.Sent.DurationMs
}

// sentEntryMsMax is the latest time of an entry that counts: clients can make later IDs.
const sentEntryMsMax = 1 << 62

// ForgetDue removes at most limit IDs of producers that are past their deadline, and returns how many.
func (s *Stream) ForgetDue(nowMs int64, limit int) int {
	for n := range limit {
		if ms := s.NextDeadlineMs(); ms == 0 || ms > nowMs {
			return n
		}
		x, _ := s.Sent.byAge.Min()
		s.Sent.remove(x)
	}
	return limit
}
