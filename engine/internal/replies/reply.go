package replies

// Error is an error reply: the code, a space, the text ("WRONGTYPE Operation
// against a key ..."). Command errors are replies, never Go errors, and are
// the same on every replica.
type Error string

// Reply writes a reply to a client. For an aggregate, call Array, Map, Set or Push with the size, and then write the
// elements. Bytes are copied before a method returns. A Reply is not safe for concurrent use.
type Reply interface {
	// Proto is the client's protocol version, 2 or 3, for the few replies that differ by
	// more than their encoding. State must never depend on it.
	Proto() int

	OK()
	Null()      // absent value: $-1 or _
	NullArray() // absent array: *-1 or _
	Status(s string)
	Err(e Error)
	Int(n int64)
	Double(f float64) // RESP2: bulk string of the shortest round-trip form
	Bool(b bool)      // RESP2: 1 or 0
	Bulk(b []byte)
	BulkString(s string)
	Verbatim(format string, b []byte) // format: three letters, "txt"
	Array(n int)
	Map(n int) // n pairs; RESP2: array of 2n
	Set(n int)
	Push(n int)
}

// BigNumber replies with an integer of arbitrary size, given as decimal text. The reply is a bulk string in RESP2, or
// if r has no BigNumber method.
func BigNumber(r Reply, decimal string) {
	if w, ok := r.(interface{ BigNumber(decimal string) }); ok {
		w.BigNumber(decimal)
	} else {
		r.BulkString(decimal)
	}
}

// Discard is a Reply that drops all output. It is used for commands for which no client of this node is waiting.
var Discard Reply = Discarder{}

// Discarder is the type of Discard. A Reply that needs only a few methods can embed a Discarder.
type Discarder struct{}

func (Discarder) Proto() int              { return 2 }
func (Discarder) OK()                     {}
func (Discarder) Null()                   {}
func (Discarder) NullArray()              {}
func (Discarder) Status(string)           {}
func (Discarder) Err(Error)               {}
func (Discarder) Int(int64)               {}
func (Discarder) Double(float64)          {}
func (Discarder) Bool(bool)               {}
func (Discarder) Bulk([]byte)             {}
func (Discarder) BulkString(string)       {}
func (Discarder) Verbatim(string, []byte) {}
func (Discarder) Array(int)               {}
func (Discarder) Map(int)                 {}
func (Discarder) Set(int)                 {}
func (Discarder) Push(int)                {}
