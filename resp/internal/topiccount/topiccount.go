// Package topiccount lets the server count the channels and patterns of other nodes without adding to the public API
// of package pubsub.
package topiccount

// Remote returns the number of topics of a pubsub.Kind in a *pubsub.Others, without visiting them. A topic counts once
// for each node. Package pubsub sets Remote during its initialization.
var Remote func(others any, kind uint8) int
