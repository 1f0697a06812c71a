package core

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/blocking"
	"github.com/laurocaetano/foxtail/engine/internal/replies"
	"github.com/laurocaetano/foxtail/engine/value"
)

// servedReply holds the reply to a blocked call that may take many elements. The entry cannot be suspended while a
// reply to another client is incomplete, so the client gets this one when the call has ended.
type servedReply struct{ replies.Recorder }

func newServedReply() *servedReply {
	return &servedReply{replies.Recorder{Reply: Discard, Protocol: 3, BytesMax: math.MaxInt}}
}

// mayTakeMany reports whether a blocked call gets its reply through a servedReply.
func mayTakeMany(call *blocking.Call, rec Record, found bool, level int) bool {
	if !found || value.Len(rec) <= ShortRead {
		return false
	}
	// With several streams in a reply, playTo could not give it the form of RESP2. From level 5 on, a long
	// stream comes once (isServedOnce).
	return call.Kind != value.TypeNone && (call.Kind != value.TypeStream || level >= 5 || namesKeysOnce(call))
}

func namesKeysOnce(call *blocking.Call) bool {
	return len(call.Args)-blocking.ParseRead(call.Args).KeysAt == 2*len(call.Keys)
}

// playTo hands the reply to its client. Only one reply of a blocked call depends on the protocol: that of XREAD and
// XREADGROUP, which is a map of one stream in RESP3, and an array of one pair in RESP2.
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

// ParseBlockedRead is blocking.ParseRead for the command families.
func ParseBlockedRead(args [][]byte) blocking.Read { return blocking.ParseRead(args) }
