package resp

import (
	"slices"

	"github.com/tidwall/redcon"

	"github.com/laurocaetano/foxtail/engine"
)

// A reply is late if it enters the output some time after its read: the read has run in the background, or the reply
// has waited for earlier replies. An invalidation can overtake such a reply, and the client would then cache the old
// value for ever. So the invalidation is sent at once, for the values that the client has already, and again after each
// late reply that shows the key (invariant T2 of package tracking).

// lateReplies notes which keys of a tracking client's late replies are invalidated while those replies wait.
type lateReplies struct {
	keys          map[string]*lateKey
	bytes         int    // the approximate memory use of keys
	invalidations uint64 // counts the client's invalidation messages
	allInvalidAt  uint64 // the value of invalidations after the last invalidation of all keys
}

// lateKey is a key that at least one late reply shows.
type lateKey struct {
	replies   int    // the number of times that waiting replies list the key
	invalidAt uint64 // the value of lateReplies.invalidations after the key's last invalidation
}

const (
	// lateKeysBytesMax bounds the memory for the keys of one reply, and for those of all replies of a connection.
	lateKeysBytesMax = 16 << 20
	lateKeyBytes     = 96 // the memory use of one key, without its name
)

// lateReply lists the keys that one late reply shows.
type lateReply struct {
	keys  []string
	bytes int
	// hasUnknownKeys is true if keys is incomplete. After any invalidation, one of all keys then follows the reply.
	hasUnknownKeys bool
	readAt         uint64 // the value of lateReplies.invalidations at the time of the read
}

// addKey adds a key that the reply shows.
func (r *lateReply) addKey(key []byte) {
	r.bytes += len(key) + lateKeyBytes
	if r.bytes > lateKeysBytesMax {
		r.hasUnknownKeys = true
		return
	}
	r.keys = append(r.keys, string(key))
}

// addRead adds the keys of a read-only command. A script reports its keys while it runs.
func (r *lateReply) addRead(cmd *command, args [][]byte) {
	if cmd.row == nil || cmd.row.Flags&(engine.ReadOnly|engine.CatScripting) != engine.ReadOnly {
		return
	}
	keys, _ := cmd.row.KeysOf(args, nil) // A request with invalid keys shows no value.
	for _, key := range keys {
		r.addKey(key)
	}
}

// addReads adds the keys of the read-only commands among steps.
func (r *lateReply) addReads(steps []queuedCommand) {
	for i := range steps {
		r.addRead(steps[i].cmd, steps[i].args)
	}
}

// hold begins to watch the keys of a reply. Unless the reply lists no keys, release must follow.
//
// REQUIRES: the client has got no invalidation for a change that the reply lacks.
func (l *lateReplies) hold(r *lateReply) {
	r.readAt = l.invalidations
	if l.bytes+r.bytes > lateKeysBytesMax {
		r.keys = nil
		r.hasUnknownKeys = true
	}

	for _, name := range r.keys {
		if l.keys == nil {
			l.keys = map[string]*lateKey{}
		}
		if l.keys[name] == nil {
			l.keys[name] = &lateKey{}
			l.bytes += len(name) + lateKeyBytes
		}
		l.keys[name].replies++
	}
}

// noteInvalidation records an invalidation message. keys is a RESP array, or nil for all keys.
func (l *lateReplies) noteInvalidation(keys []byte) {
	l.invalidations++
	if keys == nil {
		l.allInvalidAt = l.invalidations
		return
	}
	if len(l.keys) == 0 {
		return
	}

	_, list := redcon.ReadNextRESP(keys)
	list.ForEach(func(name redcon.RESP) bool {
		if key := l.keys[string(name.Data)]; key != nil {
			key.invalidAt = l.invalidations
		}
		return true
	})
}

// release ends the watch of a reply's keys, and returns the keys that were invalidated since hold. isAllInvalid is true
// if any key may be among those.
func (l *lateReplies) release(r *lateReply) (invalid []string, isAllInvalid bool) {
	for _, name := range r.keys {
		key := l.keys[name]
		if max(key.invalidAt, l.allInvalidAt) > r.readAt {
			invalid = append(invalid, name)
		}
		key.replies--
		if key.replies == 0 {
			delete(l.keys, name)
			l.bytes -= len(name) + lateKeyBytes
		}
	}
	if len(l.keys) == 0 {
		l.keys = nil // An empty map would keep its memory.
	}
	slices.Sort(invalid)
	return slices.Compact(invalid), r.hasUnknownKeys && l.invalidations > r.readAt
}

// newLateReply returns an empty list of keys for a reply that will be late, or nil if the client does not use tracking.
func (c *Conn) newLateReply() *lateReply {
	if c.tracking == nil {
		return nil
	}
	return &lateReply{}
}

// repeatInvalidations is called when a late reply has entered the output, or was discarded. It sends the invalidations
// again that have overtaken the reply. r may be nil.
func (c *Conn) repeatInvalidations(r *lateReply) {
	if r == nil {
		return
	}
	invalid, isAllInvalid := c.lateReplies.release(r)

	switch {
	case c.tracking == nil:
		// The client has turned tracking off, or has disconnected.
	case isAllInvalid:
		c.srv.pushes.tracking.Tell(c.tracking, nil)
	case len(invalid) > 0:
		keys := redcon.AppendArray(nil, len(invalid))
		for _, name := range invalid {
			keys = redcon.AppendBulkString(keys, name)
		}
		c.srv.pushes.tracking.Tell(c.tracking, keys)
	}
}

// trackingConn is a connection in its role as a client of the tracking table.
type trackingConn struct{ *Conn }

// NoteInvalidation is called by the tracking table for each of the client's invalidations, even a redirected one.
func (c trackingConn) NoteInvalidation(keys []byte) { c.lateReplies.noteInvalidation(keys) }
