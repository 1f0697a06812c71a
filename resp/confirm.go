package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/pubsub"
)

// confirmationTypes gives the message types for each kind of subscription.
var confirmationTypes = [...]struct{ on, off string }{
	pubsub.Channel:      {"subscribe", "unsubscribe"},
	pubsub.ShardChannel: {"ssubscribe", "sunsubscribe"},
	pubsub.Pattern:      {"psubscribe", "punsubscribe"},
}

// confirmSubscribed confirms that a client has subscribed to a name.
func confirmSubscribed(r engine.Reply, c *pubsub.Client, k pubsub.Kind, name []byte) {
	writeConfirmation(r, confirmationTypes[k].on, c, k, name)
}

// confirmUnsubscribed confirms that a client has unsubscribed from a name. A nil name means that the client had no
// subscription.
func confirmUnsubscribed(r engine.Reply, c *pubsub.Client, k pubsub.Kind, name []byte) {
	writeConfirmation(r, confirmationTypes[k].off, c, k, name)
}

// unsubscribedBytesMin returns a lower bound of the bytes that confirmUnsubscribed writes for the names.
func unsubscribedBytesMin[T string | []byte](names []T) (bytes int) {
	for _, name := range names {
		bytes += len(">3\r\n$11\r\nunsubscribe\r\n$0\r\n\r\n:0\r\n") + len(name)
	}
	return bytes
}

func writeConfirmation(r engine.Reply, messageType string, c *pubsub.Client, k pubsub.Kind, name []byte) {
	r.Push(3)
	r.BulkString(messageType)
	if name == nil {
		r.Null()
	} else {
		r.Bulk(name)
	}
	if k == pubsub.ShardChannel {
		r.Int(int64(c.Count(pubsub.ShardChannel)))
	} else {
		r.Int(int64(c.Count(pubsub.Channel) + c.Count(pubsub.Pattern)))
	}
}
