package news

import (
	"github.com/laurocaetano/foxtail/resp/internal/topiccount"
	"github.com/laurocaetano/foxtail/resp/pubsub"
)

// Pass describes the channels or patterns that a command visits without a pause. A nil Pass visits none.
type Pass func(s *Sender, client *pubsub.Client, args [][]byte, inMulti bool) (topics int)

// changeVisits is the number of visits for which the beginning or the end of a subscription counts.
const changeVisits = 4

// Topics returns the number of topics that a call of the command would visit now, for Sender.MayVisit.
func (p Pass) Topics(s *Sender, client *pubsub.Client, args [][]byte, inMulti bool) int {
	if p == nil {
		return 0
	}
	return p(s, client, args, inMulti)
}

// Own returns the Pass of a command that changes the subscriptions in its arguments, or without arguments all of its
// client's subscriptions of a kind. Outside a transaction, the changes run in steps after the names were collected.
func Own(k pubsub.Kind) Pass {
	return func(_ *Sender, client *pubsub.Client, args [][]byte, inMulti bool) (topics int) {
		if len(args) == 1 {
			topics = client.Count(k)
		}
		if inMulti {
			return changeVisits * (topics + len(args) - 1)
		}
		return topics
	}
}

// All returns the Pass of a command that visits the topics of a kind of all nodes.
func All(k pubsub.Kind) Pass {
	return func(s *Sender, _ *pubsub.Client, _ [][]byte, _ bool) int {
		return s.Hub.TopicCount(k) + topiccount.Remote(s.Others, uint8(k))
	}
}
