// Package client is a client for Foxtail, or for any server of the Redis protocol. It imports no package of the server.
//
//	c, err := client.Dial(ctx, []string{"10.0.0.1:6379", "10.0.0.2:6379"}, client.Options{})
//	err = c.Put(ctx, "greeting", []byte("hello"))
//	value, err := c.Get(ctx, "greeting")
//	reply, err := c.Do(ctx, "HGETALL", "fox")
//	results, err := c.Pipeline(ctx, []any{"INCR", "visits"}, []any{"GET", "greeting"})
//
// [Client.Do] runs the commands that have no method. Replies are in RESP2, so ZSCORE fills Value.Str, and Value.Float
// stays 0. The client has no transactions or subscriptions.
//
// # Coordination
//
//   - [Client.PutWithTTL] stores a value that expires.
//   - [Client.CompareAndSet] writes a key only if the key is unchanged, or only if it is absent.
//   - [Client.Range] and [Client.RangePrefix] iterate over sorted keys.
//   - [Client.Lock] acquires a distributed lock with a fencing token.
//   - [Client.WithLock] keeps such a lock while a function runs, which elects a leader.
//   - [Client.Changes] follows a change stream.
//
// # Concurrency and failover
//
// Share one Client among all goroutines. A Client keeps a pool of connections to one node, and switches to the next
// address when that node fails. The Client discovers no members, so give [Dial] a DNS name for each node.
//
// The Client retries reads, and writes that were certainly not applied. If the outcome of a write is unknown, the error
// is an *[UncertainError]. With Options.Once, the Client retries those writes too, and the server applies each once.
//
// WAIT and WAITAOF cover only the writes of one connection, and calls share connections. Their counts may therefore
// omit an earlier write after a change of node, and never confirm a write that has returned an UncertainError.
//
// # Timeouts and cancellation
//
// Every call returns when its context ends, with an error that wraps the context's error. A write that was already sent
// may still be applied, so its error is an *UncertainError. Other calls are not affected. Only WithLock first waits for
// its work, and releases its lock.
//
// Options.Timeout limits a call whose context has no deadline. That timeout is extended by the time for which the
// command blocks, and while its bytes are being transferred. Lock, WithLock and Changes wait until their context ends.
//
// # The protocol
//
// ReadReply and AppendCommand implement the protocol, for programs that manage their own connections. Ask sends
// commands over a connection of its own, which it then closes.
package client
