package core

// TrackUse makes the engine note when keys are used; on is false where no policy asks for it.
func (e *Engine) TrackUse(on bool) {
	switch {
	case !on:
		e.eviction.use = nil
	case e.eviction.use == nil:
		e.eviction.use = &keyUse{}
	}
}

// keyUse knows when keys were last used, and how often, by their hashes. Keys may share a place.
type keyUse struct {
	bits   int      // of a hash, for its place
	ticks  []uint32 // of useTickMs
	counts []uint8  // logarithmic, as in Redis
	news   []uint32 // hashes of the keys used here that the other nodes do not know of
	state  uint64   // of the random numbers
}

const (
	useBitsMin  = 12
	useBitsMax  = 26
	useNewsMax  = 1 << 17
	countFirst  = 5   // of a new key
	countFactor = 10  // the larger, the slower counts grow (lfu-log-factor)
	countDecay  = 600 // ticks that take one from a count (lfu-decay-time is a minute)
	useTickMs   = 100
)

// place returns where a key is kept. The order is that of hashes, as in a database.
func (u *keyUse) place(hash uint32) uint32 { return hash >> (32 - u.bits) }

// note notes the use of a key.
func (u *keyUse) note(hash uint32, tick uint32, here bool) {
	at := u.place(hash)
	old := u.ticks[at]
	if old != tick {
		u.counts[at] = u.decayed(at, tick)
		if here && len(u.news) < useNewsMax {
			u.news = append(u.news, hash)
		}
	}
	u.ticks[at] = tick
	if old == 0 { // a new key
		return
	}
	u.state = u.state*6364136223846793005 + 1442695040888963407
	above := max(int(u.counts[at])-countFirst, 0)
	if u.counts[at] < 255 && int(u.state>>33)%(above*countFactor+1) == 0 {
		u.counts[at]++
	}
}

func (u *keyUse) decayed(at uint32, tick uint32) uint8 {
	if u.ticks[at] == 0 {
		return countFirst
	}
	return uint8(max(int(u.counts[at])-int(tick-u.ticks[at])/countDecay, 0))
}

// makeRoom has two to four times as many places as there are keys: where two share one, the colder one stays
// as well.
func (u *keyUse) makeRoom(keys int) {
	if u.bits == 0 || keys>>(u.bits-1) > 0 && u.bits < useBitsMax {
		u.grow(max(u.bits+1, useBitsMin))
	}
}

// grow spreads what is known over more places.
func (u *keyUse) grow(to int) {
	ticks, counts := make([]uint32, 1<<to), make([]uint8, 1<<to)
	for at := range ticks {
		if u.bits > 0 {
			ticks[at], counts[at] = u.ticks[at>>(to-u.bits)], u.counts[at>>(to-u.bits)]
		}
	}
	u.bits, u.ticks, u.counts = to, ticks, counts
}

// used notes that a call looks a key up or changes it.
func (c *Call) used(key []byte) {
	if u := c.e.eviction.use; u != nil {
		u.makeRoom(c.space().Len())
		u.note(c.space().Hash(key), uint32(max(c.nowMs, c.shownMs)/useTickMs), !c.applying)
	}
}

// TakeUsed returns the hashes of the keys that were read here since the last call.
func (e *Engine) TakeUsed() (hashes []uint32) {
	if e.eviction.use != nil {
		hashes, e.eviction.use.news = e.eviction.use.news, nil
	}
	return hashes
}

// Used notes that another node has read keys.
func (e *Engine) Used(hashes []uint32, nowMs int64) {
	if e.eviction.use != nil {
		e.eviction.use.makeRoom(0)
		for _, h := range hashes {
			e.eviction.use.note(h, uint32(nowMs/useTickMs), false)
		}
	}
}
