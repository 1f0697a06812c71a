package streams

import (
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// The commands by which replicas learn the effect of a stream command that depends on the time or the state.

// sendsDelivery says that an entry of a stream is pending for a consumer.
func sendsDelivery(c *core.Call, key []byte, g *value.StreamGroup, u *value.StreamConsumer, p value.PendingEntry) {
	if core.ReplicatesElement(c, key, len(key)+len(g.Name)+len(u.Name)) {
		number := func(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
		c.Replicate("XCLAIM", key, []byte(g.Name), []byte(u.Name), []byte("0"), p.ID.Append(nil), []byte("TIME"),
			number(p.DeliveredMs),
			[]byte("RETRYCOUNT"), number(p.Deliveries), []byte("FORCE"), []byte("JUSTID"), []byte("LASTID"),
			g.Last.Append(nil))
	}
}

// sendsGroup says how far a group has read.
func sendsGroup(c *core.Call, key []byte, g *value.StreamGroup) {
	if core.ReplicatesElement(c, key, len(key)+len(g.Name)) {
		c.Replicate("XGROUP", []byte("SETID"), key, []byte(g.Name), g.Last.Append(nil), []byte("ENTRIESREAD"),
			strconv.AppendInt(nil, g.Read, 10))
	}
}

// sendsTrim says that a stream was trimmed.
func sendsTrim(c *core.Call, key []byte, s *value.Stream, t *value.StreamTrim) {
	switch {
	case !c.HasReplicas():
	case t.Refs != value.KeepRefs: // other entries than the oldest may have gone
		c.ReplicateValue(key)
	default:
		c.Replicate("XTRIM", key, []byte("MAXLEN"), []byte("="), strconv.AppendInt(nil, int64(s.Length), 10))
	}
}
