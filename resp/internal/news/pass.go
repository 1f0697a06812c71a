package news

import "github.com/laurocaetano/foxtail/resp/internal/pubsub"

// Pass is a function that estimates how many channels or patterns a command will visit without yielding to the event
// loop. A nil Pass means that the command visits none.
type Pass func(s *Sender, client *pubsub.Client, args [][]byte, inMulti bool) (topics int)

// changeVisits is the cost of adding or removing one subscription, relative to the cost of visiting one channel.
const changeVisits = 4

// Topics returns the number of topics that a call of the command would visit now, for Sender.MayVisit.
func (p Pass) Topics(s *Sender, client *pubsub.Client, args [][]byte, inMulti bool) int {
	if p == nil {
		return 0
	}
	return p(s, client, args, inMulti)
}

// Own returns the cost estimator for a command such as SUBSCRIBE or UNSUBSCRIBE. Without arguments, the command
// affects all of the client's subscriptions of kind k. Outside a transaction, only collecting the names of those
// subscriptions counts, because the changes are spread over several event loop iterations.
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

// All returns the cost estimator for a command that visits every node's channels or patterns of kind k.
func All(k pubsub.Kind) Pass {
	return func(s *Sender, _ *pubsub.Client, _ [][]byte, _ bool) int {
		return s.Hub.TopicCount(k) + s.Others.TopicCount(k)
	}
}
