// Package wire parses requests and encodes replies in the Redis protocol. It knows no sockets, sessions or commands,
// starts no goroutine and reads no clock. Package client has the client side.
//
// Requests. An Input takes the bytes of one connection and returns complete
// commands. Any client may send anything: memory and time grow with the bytes that
// arrived, never with what a header announces. An incomplete frame is continued
// where it was left. Errors have the same text as in Redis.
//
//	shared := wire.NewScratch(wire.DefaultLimits)   // one per loop
//	in := wire.NewInput(shared)                     // one per connection
//	n, err := socket.Read(in.Space())
//	in.Filled(n)
//	for {
//		args, err := in.Next(authenticated)
//		if err != nil { ... }  // reply err.(*ProtocolError).Reply, close after it
//		if args == nil { break } // needs more bytes
//		execute(args)
//	}
//	in.Park() // before the next connection reads
//
// A session that must stop in mid-pipeline simply stops calling Next, parks, and
// calls Next again later. What a connection holds (BufferSize) is bounded by its
// owner, who compares Buffered with client-query-buffer-limit. The owner can also
// have a command discarded as soon as its headers show that it is too large (Announced).
//
// The owner can also have a large argument read straight into a Blob, a buffer of its final size that the log and the
// keyspace can share (Incoming, ReadIntoBlob). DeservesBlob keeps that memory proportional to the bytes that arrived.
//
// Input splits the arguments itself. redcon.ReadNextCommand would be a second pass
// over frames that are already checked, and costs about as much as the first
// (BenchmarkNext and BenchmarkNextThenRedcon).
//
// Replies. A Writer is the engine.Reply that appends RESP2 or RESP3 to the
// output of a connection. A connection without output has no buffer; it takes one
// from Scratch when it needs it. Values are copied there, but large ones that never
// change are sent from where they are (BulkRef). A large output is a list of pieces,
// which all writers charge to one Budget.
//
// redcon's Append functions encode OK, the null of RESP2, integers and bulk strings. The Writer has its own code for
// RESP3, which redcon lacks, for short strings and headers, where that code is faster, and for status and error lines,
// where redcon allocates to replace a line break.
//
// Doubles are printed as Redis 7.2 prints them, in both protocols; 7.0 used
// seventeen digits. The shortest digits come from strconv, which is always
// shortest, while the Grisu2 of Redis misses the shortest form for about one
// double in a thousand; both read back as the same number.
package wire
