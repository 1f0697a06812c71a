package pubsub

// surveyRenewals gives a Survey 1/128 of the reserve for pattern matching that the messages of one turn share.
const surveyRenewals = 7

// Survey counts the receivers, at all nodes, of names that need not be channels, such as the arguments of a script.
// A Survey has its own small budget for pattern matching, and leaves out the patterns that exceed the budget. Unlike a
// message, a Survey therefore never causes a subscriber to be disconnected.
type Survey struct {
	hub    *Hub
	others *Others
	budget budget
}

// NewSurvey returns a Survey for the names of one request. hasTopics is false if no client subscribes at any node.
func NewSurvey(h *Hub, o *Others) (s Survey, hasTopics bool) {
	hasTopics = hasAny(&h.topics)
	for _, c := range o.nodes {
		hasTopics = hasTopics || hasAny(&c.topics)
	}
	return Survey{h, o, budget{renewals: surveyRenewals}}, hasTopics
}

func hasAny(topics *[kinds]map[string]*topic) bool {
	return len(topics[Channel])+len(topics[Pattern])+len(topics[ShardChannel]) > 0
}

// Receivers returns the results that PUBLISH and SPUBLISH would have for a channel.
func (s *Survey) Receivers(channel []byte) (plain, shard int) {
	plain, shard = s.count(&s.hub.topics, &s.hub.patterns, channel)
	for _, c := range s.others.nodes {
		morePlain, moreShard := s.count(&c.topics, &c.patterns, channel)
		plain += morePlain
		shard += moreShard
	}
	return plain, shard
}

// count returns the receivers of a channel at one node.
func (s *Survey) count(topics *[kinds]map[string]*topic, patterns *patternIndex, channel []byte) (plain, shard int) {
	plain = topics[Channel][string(channel)].subscribers()
	found, _ := patterns.match(s.others.found[:0], channel, &s.budget)
	for _, t := range found {
		plain += t.subscribers()
	}
	clear(found)
	s.others.found = found
	return plain, topics[ShardChannel][string(channel)].subscribers()
}

// subscribers returns the number of subscribers of a local or remote topic, which may be nil.
func (t *topic) subscribers() int {
	if t == nil {
		return 0
	}
	return len(t.clients) + t.remote
}
