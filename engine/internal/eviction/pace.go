package eviction

// pace says how many bytes a step must free at least, so that eviction keeps up with the writers. The figure follows
// the rate of writes, and not the size of the excess: a lower limit or one large write is worked off in short steps.
type pace struct {
	chosen, stayed int // the bytes that the last step chose, and those of them that were not removed
	left           int // the excess that the last step left to later steps
	added          int // the growth of the excess before the last step

	peak  int // the highest excess since a step last covered all of it
	floor int // doubles with each new peak, for writers whose bursts are several steps apart
}

// burstMax is the growth that a step frees at once even if the growth does not repeat: about a thousand tiny keys.
const burstMax = 48 << 10

// begin returns the bytes that the step owes.
func (p *pace) begin(excess int) (owed int) {
	added := max(excess-p.left, 0)
	sustained := min(added, p.added) // growth counts as a rate only when it repeats
	switch p.added = added; {
	case p.left == 0:
		p.peak, p.floor = excess, 0
	case excess > p.peak:
		p.peak, p.floor = excess, 2*p.chosen
	}
	return min(max(min(added, burstMax), sustained+sustained/2, p.floor), excess)
}

func (p *pace) end(excess, chosen int) { p.chosen, p.stayed, p.left = chosen, 0, max(excess-chosen, 0) }
