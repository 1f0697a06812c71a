package core

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/blocking"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/replies"
	"github.com/laurocaetano/foxtail/engine/value"
)

// servedReply buffers the reply to an unblocked call that may return many elements. Apply cannot yield while a reply
// to another client is partly written, so the buffered reply is sent only after the call has finished.
type servedReply struct {
	replies.Recorder
	pop Pop // the pop that must be announced before the reply is sent; its ID is 0 if there is none
}

func newServedReply() *servedReply {
	return &servedReply{Recorder: replies.Recorder{Reply: Discard, Protocol: 3, BytesMax: math.MaxInt}}
}

// mayTakeMany reports whether serving the blocked call from rec may return so many elements that the reply is buffered
// in a servedReply.
func mayTakeMany(call *blocking.Call, rec Record, found bool, level int) bool {
	if !found || value.Len(rec) <= ShortRead {
		return false
	}
	// playTo cannot convert a reply with several streams to RESP2. From level 5 on, a long stream appears only once in
	// a reply, even if the call repeats its key (isServedOnce).
	return call.Kind != value.TypeNone &&
		(call.Kind != value.TypeStream || level >= feature.ServeStreamOnce || namesKeysOnce(call))
}

func namesKeysOnce(call *blocking.Call) bool {
	return len(call.Args)-blocking.ParseRead(call.Args).KeysAt == 2*len(call.Keys)
}

// playTo sends the buffered reply to the client, converted to the client's protocol. Only XREAD and XREADGROUP need a
// conversion: their reply is a map with one stream in RESP3, and an array with one pair in RESP2.
func (r *servedReply) playTo(client Reply) {
	if client == Discard {
		return
	}
	recorded := r.Recorded
	if pair, isMap := replies.CutMap(recorded); isMap && client.Proto() != 3 {
		client.Array(1)
		client.Array(2)
		recorded = pair
	}
	replies.Play(recorded, client)
}

// ParseBlockedRead parses the arguments of a blocked XREAD or XREADGROUP. It makes blocking.ParseRead available to the
// command packages.
func ParseBlockedRead(args [][]byte) blocking.Read { return blocking.ParseRead(args) }
