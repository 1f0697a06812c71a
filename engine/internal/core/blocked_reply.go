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
	return len(call.Args)-ParseBlockedRead(call.Args).KeysAt == 2*len(call.Keys)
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

// BlockedRead has those arguments of XREAD or XREADGROUP that decide whether a blocked call can be served.
type BlockedRead struct {
	KeysAt int    // the index of the first key
	Group  []byte // nil for XREAD
	Claim  bool   // the option CLAIM is given, with IdleMs
	IdleMs int64
}

// ParseBlockedRead reads the arguments of a blocked XREAD or XREADGROUP. REQUIRES: the handler has accepted them.
func ParseBlockedRead(args [][]byte) (o BlockedRead) {
	for i := 1; ; i++ {
		switch {
		case EqualFold(args[i], "streams"):
			o.KeysAt = i + 1
			return o
		case EqualFold(args[i], "group"):
			o.Group = args[i+1]
			i += 2
		case EqualFold(args[i], "claim"):
			o.Claim = true
			o.IdleMs, _ = value.ParseInt(args[i+1])
			i++
		case !EqualFold(args[i], "noack"):
			i++ // all other options have one value
		}
	}
}
