package core

import (
	"math"
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/blocking"
)

// A return is an ordinary LPUSH, RPUSH or ZADD NX, so blocked calls, change streams, keyspace notifications and Redis
// replicas see it like any other write. Pops return in the reverse of their order, which restores the order of a list.

const (
	// returnTogetherMs is how much earlier than its own time a copy returns together with an overdue one. A node that
	// dies leaves pops of slightly different ages, and returning each at its own time would reverse their order.
	returnTogetherMs = 1000
	// returnsMax limits the elements that one entry returns for a lack of receipts. The next entries continue.
	returnsMax = 1024
)

// before returns the time at which the next copy is due. If ok is true and unixMs is earlier, it returns unixMs
// instead. The second result is false if neither time exists.
func (p *poppedCopies) before(unixMs int64, ok bool) (int64, bool) {
	if p.count == 0 {
		return unixMs, ok
	}
	for db := range p.ofDB {
		if copies := &p.ofDB[db]; copies.Len() > 0 {
			if dueMs := copies.Oldest().DueMs; !ok || dueMs < unixMs {
				unixMs, ok = dueMs, true
			}
		}
	}
	return unixMs, ok
}

// returnOverdue returns the elements whose receipts have not arrived in time.
func (p *poppedCopies) returnOverdue() {
	nowMs, left := p.entry.clockMs, returnsMax
	for db := range p.ofDB {
		for copies := &p.ofDB[db]; left > 0 && copies.Len() > 0 && copies.Oldest().DueMs <= nowMs; {
			c := copies.LastDueBy(nowMs + returnTogetherMs)
			left -= p.giveBack(db, c) + len(c.Data)/BytesPerStep
		}
	}
}

// returnPop returns the elements of one pop, if the pop has copies in the database.
func (p *poppedCopies) returnPop(db int, id uint64) {
	for {
		c, found := p.ofDB[db].LastUpTo(id)
		if !found || c.Pop != id {
			return
		}
		p.giveBack(db, c)
	}
}

// returnAllIn returns the elements of all pops in a database or a part of database 0, before its keys go to another
// shard. That shard could get no receipts for these pops, so keeping the copies would only delay the return.
func (p *poppedCopies) returnAllIn(number int) {
	for _, c := range slices.Backward(p.in(number)) {
		p.giveBack(shown(number), c)
	}
}

// giveBack removes a copy, pushes its elements to their key, and returns their number. The elements are dropped if the
// key has another type by now, or if the cluster has become a replica.
func (p *poppedCopies) giveBack(db int, c blocking.Copy) (elements int) {
	p.remove(db, c.Pop, c.Part)
	var words [][]byte
	c.Each(func(element []byte, score float64) {
		elements++
		words = append(words, element)
		if c.Source == blocking.SortedSet {
			words = append(words, scoreText(score))
		}
	})
	slices.Reverse(words) // This also puts each score in front of its member.
	var args [][]byte
	switch c.Source {
	case blocking.ListHead:
		args = [][]byte{[]byte("LPUSH"), c.Key()}
	case blocking.ListTail:
		args = [][]byte{[]byte("RPUSH"), c.Key()}
	default: // A member that was added again keeps its newer score.
		args = [][]byte{[]byte("ZADD"), c.Key(), []byte("NX")}
	}
	if p.push(db, append(args, words...)) {
		p.stats.popsReturned += uint64(elements)
	} else {
		p.stats.popsDropped += uint64(elements)
	}
	p.pauses.countSteps(elements)
	return elements
}

func scoreText(score float64) []byte {
	if math.IsInf(score, 1) {
		return []byte("inf")
	}
	if math.IsInf(score, -1) {
		return []byte("-inf")
	}
	return strconv.AppendFloat(nil, score, 'g', -1, 64)
}

// pushBack implements poppedCopies.push. No limit of work or memory applies, because the elements were stored before.
// Each return is an operation of its own for replicas.
func (e *Engine) pushBack(db int, args [][]byte) bool {
	e.meter.on = false
	e.memory.active = false
	reply := errorNote{Reply: Discard}
	e.execute(db, args, &reply, true)
	e.feed.endOperation(false)
	return !reply.hasFailed
}

// errorNote discards a reply, and notes whether the reply was an error.
type errorNote struct {
	Reply
	hasFailed bool
}

// Err implements Reply.
func (r *errorNote) Err(Error) { r.hasFailed = true }
