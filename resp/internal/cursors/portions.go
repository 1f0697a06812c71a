package cursors

import (
	"strconv"
	"strings"
	"time"
)

// The link between two nodes drops messages once 16 MiB are waiting, which one large row or a few concurrent pages
// exceed. From feature level 6 on, a node therefore parks a large reply, and the asking node fetches one portion at a
// time. A request for a portion has the form of a question for a pinned view (shards.go).
//
//	answer   = parkedMark ID size
//	question = FT.CURSOR viewVersion verbPortion ID offset
//	answer   = size piece*

const (
	portionsLevel = 6
	portionBytes  = 256 << 10
	parkedMark    = "parked"
	verbPortion   = "portion"

	// parkedIdleMax frees a reply whose asking node has given up or has failed.
	parkedIdleMax = 10 * time.Second
)

// parkedReply is a reply that another node is fetching in portions.
type parkedReply struct {
	text  string
	until time.Duration
}

// canPark reports whether all nodes fetch portions, and a reply of the given size fits beside the other parked replies.
// A single reply always fits, because that reply is in memory already.
func (s *Store) canPark(size int) bool {
	return s.Level() >= portionsLevel && (s.parkedBytes == 0 || s.parkedBytes+size <= 2*s.limit())
}

// canSend reports whether a reply of the given size can be passed to another node now.
func (s *Store) canSend(size int) bool { return size <= remoteBytesMax || s.canPark(size) }

// answerWith returns the answer that passes a reply to the asking node, either whole or by parking the reply.
func (s *Store) answerWith(reply string) []string {
	if len(reply) <= portionBytes || !s.canPark(len(reply)) {
		return splitAnswer(reply)
	}
	now, _ := s.Now()
	id, p := s.newPinID(), &parkedReply{reply, now + parkedIdleMax}
	for s.parked[id] != nil {
		id = s.newPinID()
	}
	s.parked[id], s.parkedBytes, s.due = p, s.parkedBytes+len(reply), min(s.due, p.until)
	s.bell.Ring()
	return []string{parkedMark, strconv.FormatUint(id, 10), strconv.Itoa(len(reply))}
}

// portion returns the answer to a request for a portion, or nil if there is no such portion.
func (s *Store) portion(id uint64, offset []byte, now time.Duration) []string {
	p := s.parked[id]
	from, err := strconv.Atoi(string(offset))
	if p == nil || err != nil || from < 0 || from >= len(p.text) {
		return nil
	}
	to := min(from+portionBytes, len(p.text))
	if p.until = now + parkedIdleMax; to == len(p.text) {
		s.unpark(id)
	}
	return splitAnswer(p.text[from:to])
}

func (s *Store) unpark(id uint64) {
	s.parkedBytes -= len(s.parked[id].text)
	delete(s.parked, id)
}

// sweepParked frees the replies that no node fetches, and schedules the next sweep for the others.
func (s *Store) sweepParked(now time.Duration) {
	for id, p := range s.parked {
		if now >= p.until {
			s.unpark(id)
		} else {
			s.due = min(s.due, max(p.until, now+sweepPause))
		}
	}
}

// Receive calls done once, now or later, with the reply that another node's Answer stands for. The reply is empty if
// any part of it is lost.
func (s *Store) Receive(answer []string, done func(reply string)) {
	if len(answer) != 3 || answer[0] != parkedMark {
		done(joinAnswer(answer))
		return
	}
	id, idErr := strconv.ParseUint(answer[1], 10, 64)
	size, sizeErr := strconv.Atoi(answer[2])
	if idErr != nil || sizeErr != nil || size <= 0 {
		done("")
		return
	}
	var reply strings.Builder
	reply.Grow(min(size, bytesMax))
	s.fetchPortions(id, size, &reply, done)
}

func (s *Store) fetchPortions(id uint64, size int, reply *strings.Builder, done func(reply string)) {
	s.send(id, verbPortion, []byte(strconv.Itoa(reply.Len())), func(answer []string) {
		portion := joinAnswer(answer)
		switch reply.WriteString(portion); {
		case portion == "" || reply.Len() > size:
			done("")
		case reply.Len() == size:
			done(reply.String())
		default:
			s.fetchPortions(id, size, reply, done)
		}
	})
}
