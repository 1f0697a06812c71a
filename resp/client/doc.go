// Package client talks to Foxtail, or to any server of the Redis protocol. It
// needs nothing of the server.
//
//	c, err := client.Dial(ctx, []string{"10.0.0.1:6379", "10.0.0.2:6379"}, client.Options{})
//	err = c.Put(ctx, "greeting", []byte("hello"))
//	value, err := c.Get(ctx, "greeting")
//	reply, err := c.Do(ctx, "HGETALL", "fox")
//
// A Client keeps a pool of connections to one node and changes to the next node
// when that one fails. It repeats reads. It repeats a write only if the write was
// certainly not applied; if that is unknown, the error is an *UncertainError. A call
// lasts as long as its command waits, and as its bytes take (timeouts.go).
//
// ReadReply and AppendCommand are the protocol itself, for programs that keep
// connections of their own. Ask is for a single question.
package client
