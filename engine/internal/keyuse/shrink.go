package keyuse

const (
	// bucketsPerKeyMax is above the four buckets per key of a table that has just grown, so that a steady number of
	// keys never makes the table grow and shrink in turn.
	bucketsPerKeyMax = 6
	mergeStep        = 1 << 14 // buckets
	// The table never shrinks below 2^shrunkBitsMin buckets (20 MiB), a size that isAllowed accepts under any memory
	// limit. Shrinking merges buckets and keeps their highest LFU counter, even if that counter belongs to a deleted
	// key. In a much smaller table, nearly every bucket would get a high counter, so new keys would appear to be used
	// often.
	shrunkBitsMin = 22
)

// Shrink takes one step toward a smaller table if the table is too large for the number of keys or for memoryLimit, and
// reports whether more steps remain. The smaller table takes over at once, so that Note never handles two tables, and
// each later step merges a part of the former table into it. u may be nil.
func (u *Table) Shrink(keys, memoryLimit int) (more bool) {
	if u == nil {
		return false
	}
	if u.larger != nil {
		size := uint32(len(u.larger.ticks))
		for end := min(u.merged+mergeStep, size); u.merged < end; u.merged++ {
			u.merge(u.merged)
		}
		if u.merged < size {
			return true
		}
		u.larger = nil
	}
	bits := u.bits
	for bits > shrunkBitsMin && (1<<bits > bucketsPerKeyMax*keys || !isAllowed(bits, memoryLimit)) {
		bits--
	}
	if bits < u.bits {
		u.larger = &Table{bits: u.bits, ticks: u.ticks, counts: u.counts, decayTicks: u.decayTicks}
		u.merged = 0
		u.bits, u.ticks, u.counts = bits, make([]uint32, 1<<bits), make([]uint8, 1<<bits)
	}
	return u.larger != nil
}

// merge moves a bucket of the former table into this table. The later access and the higher counter win, so that no key
// appears colder than it is.
func (u *Table) merge(from uint32) {
	old := u.larger
	at, tick := from>>(old.bits-u.bits), old.ticks[from]
	switch {
	case tick == 0:
		return
	case u.ticks[at] == 0:
		u.counts[at] = old.counts[from]
	default:
		if int32(u.ticks[at]-tick) > 0 {
			tick = u.ticks[at]
		}
		u.counts[at] = max(u.decayed(at, tick), old.decayed(from, tick))
	}
	u.ticks[at], old.ticks[from] = tick, 0
}
