// Package client is a client for Foxtail, or for any server of the Redis protocol. It imports no package of the server.
//
//	c, err := client.Dial(ctx, []string{"10.0.0.1:6379", "10.0.0.2:6379"}, client.Options{})
//	err = c.Put(ctx, "greeting", []byte("hello"))
//	value, err := c.Get(ctx, "greeting")
//	reply, err := c.Do(ctx, "HGETALL", "fox")
//	results, err := c.Pipeline(ctx, []any{"INCR", "visits"}, []any{"GET", "greeting"})
//
// A Client keeps a pool of connections to one node, and switches to the next node when that node fails. The Client
// retries reads. It retries a write only if the write was certainly not applied. If the outcome is unknown, the error
// is an *UncertainError. The timeout of a call is extended by the time for which its command blocks, and while its
// bytes are being transferred (timeouts.go).
//
// ReadReply and AppendCommand implement the protocol, for programs that manage their own connections. Ask sends
// commands over a connection of its own, which it then closes.
package client
