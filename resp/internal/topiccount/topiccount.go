// Package topiccount gives the server a figure of package pubsub that must not become a part of the public API.
package topiccount

// Remote returns the number of topics of a pubsub.Kind in a *pubsub.Others, without visiting them. A topic counts once
// for each node. Package pubsub sets Remote during its initialization.
var Remote func(others any, kind uint8) int
