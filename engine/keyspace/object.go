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

// Padded is an Object that takes memory beyond Bytes. Replies show Bytes, which therefore never changes its formula.
// The padding counts only for Record.Size and DataBytes.
type Padded interface {
	Object
	// Padding must follow from the state that a snapshot has, and be O(1).
	Padding() int
}

// sizeOf returns the memory that an object counts for.
func sizeOf(obj Object) int {
	if p, ok := obj.(Padded); ok {
		return p.Bytes() + p.Padding()
	}
	return obj.Bytes()
}

// SetOptions says how a value is stored.
type SetOptions struct {
	Type         uint8  // 4 bits; 0 is the string
	Encoding     uint8  // 4 bits, for the caller
	Version      uint64 // log index of the change, 48 bits
	DeadlineMs   int64  // 0: none
	KeepDeadline bool   // an existing key keeps its deadline; DeadlineMs is used only for a new key
	Immutable    bool   // the value's bytes will never change, so a big one needs no copy
	OwnsRoom     bool   // with Immutable: nothing else uses the value's spare capacity, so Append may fill it
}

// Item is one key of a sorted stream, for Load.
type Item struct {
	Key, Value []byte // Value is ignored if Object is set; both are copied
	Object     Object
	Type       uint8
	Encoding   uint8
	Version    uint64
	DeadlineMs int64
	Blessed    bool
	// OwnsValue says that nothing else refers to Value, so that a long one needs no copy.
	OwnsValue bool
}
