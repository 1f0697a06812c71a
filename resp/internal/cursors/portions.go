package cursors

import (
	"strconv"
	"strings"
	"time"
)

// The link between two nodes drops messages once 16 MiB are waiting, and one large row or a few concurrent pages can
// exceed that limit. A node therefore parks a large reply: the node keeps the reply in
// memory, and the asking node fetches one portion at a time. A request for a portion has the same format as a request
// to a pinned view (shards.go).
//
//	answer   = parkedMark ID size
//	question = FT.CURSOR viewVersion verbPortion ID offset
//	answer   = size piece*

const (
	portionBytes = 256 << 10
	parkedMark   = "parked"
	verbPortion  = "portion"

	// parkedIdleMax is how long a stored reply is kept without a request for its next portion. After that time, the
	// requesting node is assumed to have failed or given up.
	parkedIdleMax = 10 * time.Second
)

// parkedReply is a reply that another node is fetching in portions.
type parkedReply struct {
	text  string
	until time.Duration
}

// canPark reports whether a reply of the given size may be stored for another node to fetch in portions. All stored
// replies together must stay within a memory limit. A single reply may exceed that limit, because the reply is already
// in memory.
func (s *Store) canPark(size int) bool {
	return s.parkedBytes == 0 || s.parkedBytes+size <= 2*s.limit()
}

// canSend reports whether a reply of the given size can be passed to another node now.
func (s *Store) canSend(size int) bool { return size <= remoteBytesMax || s.canPark(size) }

// answerWith encodes a reply for the node that requested it. The result normally contains the whole reply. A large
// reply is stored instead if possible, and the result holds its ID and size, so that the node can fetch it in
// portions.
func (s *Store) answerWith(reply string) []string {
	if len(reply) <= portionBytes || !s.canPark(len(reply)) {
		return splitAnswer(reply)
	}
	now, _ := s.Now()
	id := s.newPinID()
	p := &parkedReply{reply, now + parkedIdleMax}
	for s.parked[id] != nil {
		id = s.newPinID()
	}
	s.parked[id] = p
	s.parkedBytes += len(reply)
	s.due = min(s.due, p.until)
	s.bell.Ring()
	return []string{parkedMark, strconv.FormatUint(id, 10), strconv.Itoa(len(reply))}
}

// portion returns the encoded part of the stored reply id that starts at offset, or nil if there is no such part. It
// frees the reply after the last part.
func (s *Store) portion(id uint64, offset []byte, now time.Duration) []string {
	p := s.parked[id]
	from, err := strconv.Atoi(string(offset))
	if p == nil || err != nil || from < 0 || from >= len(p.text) {
		return nil
	}

	to := min(from+portionBytes, len(p.text))
	p.until = now + parkedIdleMax
	if to == len(p.text) {
		s.unpark(id)
	}
	return splitAnswer(p.text[from:to])
}

func (s *Store) unpark(id uint64) {
	s.parkedBytes -= len(s.parked[id].text)
	delete(s.parked, id)
}

// sweepParked frees the stored replies of which no portion was fetched for parkedIdleMax, and schedules the next check
// for the remaining replies.
func (s *Store) sweepParked(now time.Duration) {
	for id, p := range s.parked {
		if now >= p.until {
			s.unpark(id)
		} else {
			s.due = min(s.due, max(p.until, now+sweepPause))
		}
	}
}

// Receive decodes the result of Store.Answer on another node, and passes the reply to done. If that node has stored a
// large reply, Receive first fetches all portions. done is called exactly once, possibly before Receive returns. The
// reply is empty if any part of it was lost.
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
		reply.WriteString(portion)
		switch {
		case portion == "" || reply.Len() > size:
			done("")
		case reply.Len() == size:
			done(reply.String())
		default:
			s.fetchPortions(id, size, reply, done)
		}
	})
}
