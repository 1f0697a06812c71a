package pubsub

import (
	"encoding/binary"
	"errors"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// AppendMessage encodes a message for the subscribers on other nodes: kind, length
// of the channel, channel, message.
func AppendMessage(b []byte, k Kind, channel, message []byte) []byte {
	b = append(b, byte(k))
	b = binary.AppendUvarint(b, uint64(len(channel)))
	b = append(b, channel...)
	return append(b, message...)
}

// AppendLoss encodes the notice to another node that the subscribers of a channel or pattern have missed a message. A
// channel is encoded like an empty message, and a pattern as its kind followed by its name.
func AppendLoss(b []byte, l Loss) []byte {
	if l.Kind == Pattern {
		return append(append(b, byte(Pattern)), l.Name...)
	}
	return AppendMessage(b, l.Kind, readOnly(l.Name), nil)
}

// DecodeLostPattern decodes a notice from AppendLoss that the subscribers of a pattern have missed a message. It
// returns false if the notice is not about a pattern.
func DecodeLostPattern(data []byte) (pattern string, ok bool) {
	if len(data) == 0 || Kind(data[0]) != Pattern {
		return "", false
	}
	return string(data[1:]), true
}

// DecodeMessage decodes a pub/sub message that another node encoded with AppendMessage.
func DecodeMessage(data []byte) (k Kind, channel, message []byte, err error) {
	if len(data) == 0 || Kind(data[0]) >= Pattern {
		return 0, nil, nil, errors.New("message of an unknown kind")
	}
	in := binread.Reader{Rest: data[1:]}
	channel = in.Bytes()
	if in.Failed {
		return 0, nil, nil, errors.New("message without a whole channel name")
	}
	return Kind(data[0]), channel, in.Rest, nil
}
