// Package input bounds the effect of large requests on a node, whatever their protocol is.
//
// A request takes its memory before maxmemory sees it, so every request above SmallMax needs a Claim on a Budget
// (budget.go). The connection is not read until the claim is granted, so TCP slows the client down. The same budget
// covers a pipeline that a client writes before it reads any reply (pipeline.go). Nodes whose memory is nearly full
// also coordinate, so that only one node of a shard receives a very large request at a time (tickets.go).
//
// A request with very many arguments also makes some turns of the event loop long, which the other nodes must not
// mistake for a failure (patience.go).
//
// The package reads no clock, and belongs to the goroutine of the event loop.
package input
