package news

import (
	"github.com/laurocaetano/foxtail/resp/internal/topiccount"
	"github.com/laurocaetano/foxtail/resp/pubsub"
)

// Pass describes the channels or patterns that a command visits without a pause, although its arguments do not name
// them. A nil Pass visits none.
type Pass func(s *Sender, client *pubsub.Client, args [][]byte) (topics int)

// Topics returns the number of topics that a call of the command would visit now, for Sender.MayVisit.
func (p Pass) Topics(s *Sender, client *pubsub.Client, args [][]byte) int {
	if p == nil {
		return 0
	}
	return p(s, client, args)
}

// Own returns the Pass of a command that visits all of its client's topics of a kind if it has no arguments.
func Own(k pubsub.Kind) Pass {
	return func(_ *Sender, client *pubsub.Client, args [][]byte) int {
		if len(args) > 1 {
			return 0
		}
		return client.Count(k)
	}
}

// All returns the Pass of a command that visits the topics of a kind of all nodes.
func All(k pubsub.Kind) Pass {
	return func(s *Sender, _ *pubsub.Client, _ [][]byte) int {
		return s.Hub.TopicCount(k) + topiccount.Remote(s.Others, uint8(k))
	}
}
