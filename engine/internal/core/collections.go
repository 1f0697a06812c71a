package core

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/value"
)

// The collections that keys hold. read* returns one to be read only, which is empty if the
// key is absent; ok false: the key has another type, and WRONGTYPE has been replied. edit*
// returns one to be changed, from what Find returned; save must follow before the next edit*.

// readHash hides fields that are past their deadline.
func (c *Call) readHash(key []byte) (h value.Hash, ok bool) {
	rec, found, ok := c.Find(key, value.TypeHash)
	h = value.ReadHash(rec, found && ok)
	h.Hide(c.dueMs)
	return h, ok
}

// findHash is Find for a write to a hash. It removes fields that are past their deadline.
func (c *Call) findHash(key []byte) (rec record, found, ok bool) {
	return c.findFields(key, value.TypeHash)
}

// findSet is Find for a write to a set. It removes members that are past their deadline.
func (c *Call) findSet(key []byte) (rec record, found, ok bool) {
	return c.findFields(key, value.TypeSet)
}

func (c *Call) findFields(key []byte, t value.Type) (rec record, found, ok bool) {
	rec, found, ok = c.Find(key, t)
	if found && ok && value.HasDue(rec, c.dueMs) {
		rec, found = c.withoutDue(key, t)
	}
	return rec, found, ok
}

// withoutDue removes the fields or members of a key that are past their deadline, and looks the key up again.
func (c *Call) withoutDue(key []byte, t value.Type) (record, bool) {
	f := &c.e.feed
	touched := len(f.touched)
	c.e.expiry.expireFields(c.db, key, t, math.MaxInt)
	if t == value.TypeSet { // the command may still fail, and must not go into the feed for this
		f.touched = f.touched[:touched]
	}
	return c.findIn(c.db, key)
}

// readSet leaves out members that are past their deadline.
func (c *Call) readSet(key []byte) (s value.Set, ok bool) {
	rec, found, ok := c.Find(key, value.TypeSet)
	if !found || !ok {
		return value.ReadSet(rec, false), ok
	}
	return c.setOf(key, rec), true
}

// setOf returns the set of a key, to be read only, without members that are past their deadline. A write removes
// these: a replica that runs the same command must not find them.
func (c *Call) setOf(key []byte, rec record) value.Set {
	if c.applying && c.cmd.Flags&Write != 0 && value.HasDue(rec, c.dueMs) {
		return value.ReadSet(c.withoutDue(key, value.TypeSet))
	}
	s := value.ReadSet(rec, true)
	s.Hide(c.dueMs)
	return s
}

func (c *Call) readZset(key []byte) (s value.Zset, ok bool) {
	rec, found, ok := c.Find(key, value.TypeZset)
	return value.ReadZset(rec, found && ok), ok
}

// readList returns nil if the key is absent.
func (c *Call) readList(key []byte) (l *value.List, ok bool) {
	rec, found, ok := c.Find(key, value.TypeList)
	if !found || !ok {
		return nil, ok
	}
	return c.listOf(rec), true
}

func (c *Call) listOf(rec record) *value.List { return c.work().ReadList(rec) }

func (c *Call) editHash(key []byte, rec record, found bool) value.Hash {
	return c.work().Hash(rec, found, c.mutable(key, rec, found))
}

func (c *Call) editSet(key []byte, rec record, found bool) value.Set {
	return c.work().Set(rec, found, c.mutable(key, rec, found))
}

func (c *Call) editZset(key []byte, rec record, found bool) value.Zset {
	return c.work().Zset(rec, found, c.mutable(key, rec, found))
}

func (c *Call) editList(key []byte, rec record, found bool) *value.List {
	return c.work().List(rec, found, c.mutable(key, rec, found))
}

// mutable returns the object of a record, to be changed in place; nil if it has none.
func (c *Call) mutable(key []byte, rec record, found bool) keyspace.Object {
	if !found || rec.Object() == nil {
		return nil
	}
	return c.Mutate(key)
}

// save stores what edit* returned, or deletes the key if it is empty.
func (c *Call) save(key []byte, s value.Stored) {
	switch {
	case s.Len == 0:
		c.Delete(key)
		c.Notify(NotifyGeneric, "del", key)
	case s.Object != nil:
		c.PutObject(key, s.Type, s.Encoding, s.Object)
	case s.Blob != nil:
		c.Put(key, s.Type, s.Encoding, s.Blob)
	case s.Timed:
		c.space().ElementsChanged(key)
	}
}

// work returns the memory for small collections.
func (c *Call) work() *value.Workspace { return &roomOf(c).work }

// storeZset replaces what a key holds by a sorted set, and replies the number of members,
// which must be different. event is the notification. For oneByOne see value.BuildZset.
func (c *Call) storeZset(key []byte, members []value.Scored, event string, oneByOne bool) {
	defer c.blessAgain(key, c.isBlessed(key))
	existed := c.Delete(key)
	s := c.work().BuildZset(members, oneByOne, c.did)
	if len(members) > 0 {
		c.save(key, s.Stored())
		c.Notify(NotifyZset, event, key)
	} else if existed {
		c.Notify(NotifyGeneric, "del", key)
	}
	c.Int(int64(len(members)))
}

// scoredBytes returns the memory that a member takes on its way to storeZset, and in the sorted set.
func scoredBytes(member int) int { return 3*member + 128 }

// readStream returns a stream to be read only; nil if the key is absent.
func (c *Call) readStream(key []byte) (s *value.Stream, ok bool) {
	rec, found, ok := c.Find(key, value.TypeStream)
	if !found || !ok {
		return nil, ok
	}
	return rec.Object().(*value.Stream), true
}

// editStream returns a stream to be changed. Unlike Mutate it does not signal the key: only
// new entries and the end of a group may serve blocked calls. REQUIRES: the stream is there.
func (c *Call) editStream(key []byte) *value.Stream {
	obj, _ := c.space().Mutate(key, c.e.entry.index)
	return obj.(*value.Stream)
}

// makeStream stores an empty stream under a key that is absent.
func (c *Call) makeStream(key []byte) *value.Stream {
	s := value.NewStream()
	c.PutObject(key, value.TypeStream, 0, s)
	return s
}
