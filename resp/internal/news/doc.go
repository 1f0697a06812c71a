// Package news sends this node's subscriber counts, which package pubsub encodes as news, to the other nodes.
//
// Millions of subscriptions make tens of megabytes of news. Heartbeats and log entries would wait behind these bytes,
// mostly in the buffers of the kernel, where a link cannot see or reorder them. A backlogged link also drops
// broadcasts, after which the node has to send its full list again. Each peer therefore has a queue, and gets the next
// window of news when it has confirmed the previous window (window.go). A slow peer delays no client and no other peer.
//
// Work on so many subscriptions also makes turns of the event loop long, so that a leader looks as if it had failed or
// had a slow network. The Sender announces such work through input.Patience (sender.go).
//
// The package reads no clock, and belongs to the goroutine of the event loop.
package news
