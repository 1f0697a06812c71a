package resp

import (
	"bytes"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/pubsub"
	"github.com/laurocaetano/foxtail/resp/tracking"
)

// The engine's events are those of applied entries, whichever node proposed them, so
// every node tells its own subscribers and its own caching clients. There is no listener,
// and no cost, while notify-keyspace-events is empty and no client tracks keys.

// subscribeToEngine makes the engine tell what some client wants to know, after either
// has changed.
func (s *Server) subscribeToEngine() {
	e := s.engine()
	if e == nil {
		return
	}
	s.subscribedTo = e
	e.OnPublish(s.onPublish)
	e.OnPromise(s.onPromise)
	e.OnScriptCall(nil)
	if len(s.monitors) > 0 {
		e.OnScriptCall(s.onScriptCall)
	}
	e.OnUndo(s.pendingPushes.onUndo)
	e.ShowLimits(s.encodingLimits())
	e.TrackUse(s.lim.maxMemory > 0 && (s.lim.eviction.By == engine.EvictLRU || s.lim.eviction.By == engine.EvictLFU))
	tracks := s.tracking.Clients() > 0
	if s.lim.notify.Classes == 0 && !tracks {
		e.Listen(nil)
		return
	}
	extra := s.lim.notify.Classes & (engine.NotifyKeyMiss | engine.NotifyNew)
	if tracks {
		extra |= engine.NotifyRead
	}
	e.Listen(listener{s}, extra)
}

// listener implements engine.Listener. The command that made an event may be in the
// middle of its reply: what there is to tell becomes a pending push (P1).
type listener struct{ srv *Server }

func (l listener) Event(ev engine.Event) {
	s := l.srv
	if s.tracking.Clients() > 0 {
		s.onTrackedEvent(ev)
	}
	if ev.Class&s.lim.notify.Classes != 0 && (s.pubsub.Clients() > 0 || s.tellsShards()) {
		s.pendingPushes.addEvent(&s.lim.notify, ev)
	}
}

// onTrackedEvent notes what a script reads, and what changes.
func (s *Server) onTrackedEvent(ev engine.Event) {
	switch {
	case ev.Class == engine.NotifyRead:
		if s.reader != nil && s.reader.track != nil {
			s.tracking.NoteKey(s.reader.track, ev.Key)
		}
	case ev.Class == engine.NotifyFlush:
		s.pendingPushes.addAllInvalid()
	case ev.Class&(engine.NotifyKeyMiss|engine.NotifyNew) != 0: // nothing changed, or more follows
	case s.tracking.Concerns(ev.Key):
		var writer *tracking.Client
		if s.caller != nil {
			writer = s.caller.track
		}
		s.pendingPushes.add(pendingPush{kind: pushInvalid, writer: writer}, ev.Key, nil)
	}
}

// onPublish takes a message that a script has published. The other nodes run the script
// as well, and tell their own subscribers.
func (s *Server) onPublish(m engine.Message) {
	k := pubsub.Channel
	if m.Shard {
		k = pubsub.ShardChannel
	}
	if s.pubsub.Receivers(k, m.Channel) > 0 || s.tellsShards() {
		s.pendingPushes.add(pendingPush{topic: k, logged: true}, m.Channel, m.Text)
	}
}

// tellsShards reports whether subscribers at the nodes of other shards get from this node what its shard has logged.
func (s *Server) tellsShards() bool {
	if !s.layout.places.Shards {
		return false
	}
	_, leads := s.replica.Leader()
	return leads
}

// tellShards sends a message to those subscribers.
func (s *Server) tellShards(k pubsub.Kind, channel, message []byte) {
	for _, number := range s.peers.others.Nodes() {
		if s.common.said[number].shard != s.layout.places.Own && s.peers.others.Receives(number, k, channel) {
			s.peers.sendTo(number, pubsub.AppendMessage([]byte{castVersion}, k, channel, message))
		}
	}
}

// broadcast sends a message to the subscribers on the other nodes.
func (s *Server) broadcast(it pendingPush, channel, message []byte) {
	b := append(s.castBuffer[:0], castVersion)
	if it.kind == pushOverflow {
		b = append(b, castOverflow)
	}
	s.castBuffer = pubsub.AppendMessage(b, it.topic, channel, message)
	s.peers.cast(s.castBuffer)
	if cap(s.castBuffer) > castBufferKept {
		s.castBuffer = nil
	}
}

// tellSubscriptions tells the other nodes who subscribes here.
func (s *Server) tellSubscriptions() {
	if !s.reached && !s.pubsub.HasNews() {
		return
	}
	s.pubsub.News(s.replica.Status().Number, s.reached, func(news []byte) {
		s.peers.cast(append([]byte{castVersion, castSubscriptions}, news...))
	})
	s.reached = false
}

// castBufferKept is the size up to which the buffer of a broadcast is reused.
const castBufferKept = 64 << 10

// deliverMessage takes a message that a client of another node has published.
func (s *Server) deliverMessage(data []byte) error {
	encoded, tooLarge := bytes.CutPrefix(data, []byte{castOverflow})
	k, channel, message, err := pubsub.DecodeMessage(encoded)
	switch {
	case err != nil:
		return err
	case tooLarge:
		s.pubsub.Overflow(k, channel)
	default:
		s.pubsub.Deliver(k, channel, message)
	}
	return nil
}
