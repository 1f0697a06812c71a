// Package relay carries published messages between nodes over links that may lose them, so that a node either gets
// every message once and in order, or learns that it has missed some.
//
// # Streams
//
// Each message has a position in a stream. A process has one stream for the messages that its clients publish. A shard
// has one for the messages that come from its log (keyspace events, PUBLISH in scripts), which only the other shards
// need. Positions in that stream derive from the log index, so all nodes of the shard record the same stream, and a new
// leader continues where the previous one stopped.
//
// # Resending
//
// A frame covers a range of positions. A receiver whose position lies before that range asks the sender to resend.
// Every node keeps a bounded backlog of each stream, and announces its positions once per second. The announcements
// reveal a loss at the end of a stream, and let a third node fill in when the origin is dead or unreachable.
//
// A gap is reported when the origin's backlog no longer has the messages, or when messages that are known to exist do
// not arrive in time. The silence of a node alone is no gap. Messages that are older than all subscriptions of the
// receiver are skipped, with a margin for the difference between the clocks.
//
// The package reads no clock, and belongs to one goroutine.
package relay
