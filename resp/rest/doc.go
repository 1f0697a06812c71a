// Package rest serves data over HTTP: the protocol of Upstash, for libraries, and /kv/KEY, for people.
//
// A Front is a socket between the network and an ordinary session. The Front translates each request into commands of
// the Redis protocol, and their replies into the response. Permissions, limits, MONITOR, other shards and elections
// therefore work as for any client, without code for HTTP. A Front runs on the event loop, because package net/http,
// with a goroutine for each connection, took ten times the CPU time of a request by the Redis protocol.
//
//	head.go      the request line and the headers; target.go has the target and its host
//	body.go      the request body, whole or chunked; chunks.go has the framing of chunks
//	auth.go      tokens, and the checks that keep web pages out
//	plan.go      translating a request into commands; kv.go and list.go have those of /kv/
//	condition.go If-Match and If-None-Match
//	json.go      commands in JSON; commands.go has commands in the Redis protocol
//	replies.go   reading replies incrementally
//	results.go   translating replies into JSON; events.go has server-sent events
//	text.go      encoding strings incrementally, as JSON and base64
//	response.go  the status, the headers, and the framing of the body
//	front.go     the connection: when it reads and writes; front_*.go have its two sides
//	site.go      the state that all connections share
//
// # Rules
//
//	H1 A connection has one request at a time. The next request is parsed when the response has been sent, and
//	   the session is reset for it, because a platform may send several users over one connection.
//	H2 The credentials are checked before a body is stored, and a large body is read only as far as the
//	   session admits it (package input).
//	H3 An ambiguous request is refused, and closes the connection, because a proxy in front may have interpreted
//	   it differently.
//	H4 Each request gets a response, also when the session ends, because libraries resend a request, even a write,
//	   if its connection breaks. The status says whether the request may have run.
//	H5 While the Front has unsent output, so has the session, which keeps its own last byte. The session therefore
//	   does not end in the middle of a response, and notices a client that does not read.
//	H6 The loop works on a bounded piece of a body or a reply at a time. A large body is parsed in the background.
//	H7 A connection holds no buffer between requests, and a short request allocates nothing.
package rest
