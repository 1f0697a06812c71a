package eviction

import (
	"math/bits"

	"github.com/laurocaetano/foxtail/engine/internal/footprint"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Need collects the memory that an operation needs, from the prices that its commands state. Unlike the rest of this
// package, Need decides results of log entries, so a changed formula needs a new feature level.
type Need struct {
	fitted  int // the last price of the current command that has fitted
	lacking int // the need of the current command, if the command was refused

	byKey map[string]int // the needs of the refused commands of a transaction, by the key that each writes
	sum   int            // of byKey

	keys     map[uint32]bool
	Hashes   []uint32 // of the keys that the operation uses
	keyBytes int      // the accounted memory of those keys
}

const (
	// unknown is a need that no eviction can meet. It is low enough that sums of needs do not overflow.
	unknown   = 1 << 50
	hashesMax = 1024
)

// BeginCommand forgets the prices of the previous command.
func (n *Need) BeginCommand() { n.fitted, n.lacking = 0, 0 }

// Fitted notes a price that has fitted.
func (n *Need) Fitted(bytes int) { n.fitted = bytes }

// Refused records that a command asked for the given bytes of memory, and that they did not fit. If a slightly smaller
// request did fit, the command is checking a result that is still growing. Refused then records the need as unknown,
// because bytes is only a lower bound, and the command could still fail after eviction.
func (n *Need) Refused(bytes int) {
	if n.lacking = min(bytes, unknown); n.fitted >= bytes-bytes/8 {
		n.lacking = unknown
	}
}

// EndCommand adds the need of a command of a transaction. Commands that write the same key share their need, because
// each was priced as if the others had not run.
func (n *Need) EndCommand(written []byte) {
	if more := n.lacking - n.byKey[string(written)]; more > 0 {
		if n.byKey == nil {
			n.byKey = map[string]int{}
		}
		n.byKey[string(written)], n.sum = n.lacking, min(n.sum+more, unknown)
	}
}

// EndScript notes that a script was refused after it had taken so many bytes. The need counts as known only if the
// refused command is most of it. Otherwise the script may be a loop that would fill any room.
func (n *Need) EndScript(taken int) {
	if n.lacking <= taken {
		n.lacking = unknown
	}
}

// Uses notes a key that must stay until the operation has run.
func (n *Need) Uses(hash uint32, bytes int) {
	if n.keys == nil {
		n.keys = map[uint32]bool{}
	}
	if !n.keys[hash] && len(n.Hashes) < hashesMax {
		n.keys[hash], n.Hashes, n.keyBytes = true, append(n.Hashes, hash), n.keyBytes+bytes
	}
}

// Memory describes a cache, in accounted bytes.
type Memory struct {
	Limit, Ceiling      int
	Used, Keys, Indexes int // Used includes the other two
	Evictable           int // of Keys
}

// fixed returns the memory that eviction cannot free. Evicted keys take their share of the search indexes along.
func (m Memory) fixed() int {
	hi, lo := bits.Mul64(uint64(min(m.Evictable, m.Keys)), uint64(m.Keys+m.Indexes))
	freed, _ := bits.Div64(hi, lo, uint64(max(m.Keys, 1)))
	return m.Used - int(freed)
}

// Plan returns the accounted memory down to which the leader evicts, and the accounted memory at which the operation is
// tried again. The margins absorb the writes that are in flight. taken is the memory that the operation had taken when
// it was refused. ok is false if the evictable keys do not suffice, or if the result could not stay within the limit.
func (n *Need) Plan(m Memory, taken int) (evictTo, retryAt int, ok bool) {
	need, margin := taken+n.sum+n.lacking, (m.Ceiling-m.Limit)/2
	evictTo = m.Ceiling - need - margin
	return evictTo, evictTo + margin/2, m.fixed()+need <= m.Limit && m.fixed()+n.keyBytes <= evictTo
}

// BytesOf returns the share of a key in footprint.Sums.Unblessed for a policy.
func BytesOf(space *keyspace.Space, key []byte, p Policy) int {
	rec, found := space.Get(key)
	if !found || rec.Blessed() {
		return 0
	}
	if _, expires := rec.DeadlineMs(); p.Volatile && !expires {
		return 0
	}
	return footprint.OfKey(space, key)
}
