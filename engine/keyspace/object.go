package keyspace

// Object is a value kept as an ordinary Go object: a big list, hash, set, sorted set or stream.
//
// A Space knows no more of it than these methods. It clones an object before the first change after a snapshot, so that
// the snapshot's object never changes.
type Object interface {
	// Clone returns a copy-on-write copy: later changes of either must not be seen in the other. It is called by the
	// owner, possibly while another goroutine reads the receiver, so it must not change what a reader of the receiver
	// touches.
	Clone() Object
	// Bytes estimates the memory by lengths alone, so that it is the same on all replicas. It must be O(1).
	Bytes() int
}

// Padded is an Object that uses more memory than its Bytes method reports. The formula of Bytes cannot change, because
// command replies expose it, so the extra memory is reported separately. It counts only towards Record.Size and
// DataBytes.
type Padded interface {
	Object
	// Padding returns the extra bytes. It must be O(1), and depend only on state that is saved in snapshots.
	Padding() int
}

// sizeOf returns the accounted size of an object: its Bytes, plus its Padding if it has any.
func sizeOf(obj Object) int {
	if p, ok := obj.(Padded); ok {
		return p.Bytes() + p.Padding()
	}
	return obj.Bytes()
}

// SetOptions says how a value is stored.
type SetOptions struct {
	Type         uint8  // 4 bits; 0 is the string
	Encoding     uint8  // 4 bits that the Space stores but does not interpret; Set also takes the flag Inlined
	Version      uint64 // log index of the change, 48 bits
	DeadlineMs   int64  // expiry time in Unix milliseconds, or 0 for none
	KeepDeadline bool   // an existing key keeps its deadline; DeadlineMs is used only for a new key
	Immutable    bool   // the value's bytes will never change, so a large value is not copied
	OwnsRoom     bool   // with Immutable: nothing else uses the value's spare capacity, so Append may fill it
}

// Item is one key with its value and metadata, as input to Space.Load.
type Item struct {
	Key, Value []byte // Value is ignored if Object is set; both are copied
	Object     Object
	Type       uint8
	Encoding   uint8
	Version    uint64
	DeadlineMs int64
	Blessed    bool
	// OwnsValue means that nothing else refers to Value, so Load may keep a large value without copying it.
	OwnsValue bool
}
