// Package rest serves data over HTTP: the protocol of Upstash, for libraries, and /kv/KEY, for people.
//
// A Front is a socket that stands between the network and an ordinary session. It turns each request into commands of
// the Redis protocol, and their replies into the response. So rights, limits, MONITOR, other shards and elections work
// as for any client, with no code for HTTP. It runs on the loop: package net/http, with a goroutine for each
// connection, took ten times the processor time of a request by the Redis protocol.
//
//	head.go      the head of a request
//	body.go      its body, whole or in chunks
//	auth.go     tokens, and what keeps web pages out
//	plan.go      a request becomes commands; kv.go has those of /kv/
//	json.go      commands in JSON; commands.go: in the Redis protocol
//	replies.go   reads replies in pieces
//	results.go   replies become JSON; events.go: server-sent events
//	text.go      strings in JSON and base64, in pieces
//	response.go  the status, the head, and the frame of the body
//	front.go     the connection: what is read and written when; front_*.go: its two sides
//	site.go      what all connections share
//
// # Rules
//
//	H1 A connection has one request at a time. The next one is looked at when the response has left, and the
//	   session begins anew for it: a platform may send several users over one connection.
//	H2 The login is judged before a body is kept.
//	H3 What could be understood in two ways is refused, and ends the connection: a proxy in front may have taken
//	   it in the other way.
//	H4 Each request gets a response, also when the session ends. Libraries send a request again if its
//	   connection breaks, writes too. The status says whether it may have run.
//	H5 While the Front has unsent output, so has the session: it keeps the last byte of its own. So it
//	   does not end in the middle of a response, and counts a client that does not read as one.
//	H6 The loop works on a bounded piece of a body or a reply at a time. A large body is parsed in the background.
//	H7 A connection holds no buffer between requests, and a short request allocates nothing.
package rest
