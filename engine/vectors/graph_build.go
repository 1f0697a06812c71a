package vectors

import "slices"

const (
	minEffort = 32
	maxEffort = 1024
	// descentWidth is the beam width used during insertion on the graph levels above those where the vector gets
	// links.
	descentWidth = 8
	// farCandidates is the number of search results from the level above that always remain candidates for links.
	farCandidates = 48
	// clearlyNearer is the pruning factor for neighbour selection on the lowest level. A candidate is dropped if its
	// distance to an already chosen neighbour is below this fraction of its distance to the vector. With 1, as in HNSW
	// and on the upper levels, a search needs more comparisons for the same recall. With a much lower value, near
	// vectors fill the lists, and few links remain between clusters.
	clearlyNearer = 0.88
)

// linker chooses links. It changes the lists of its index, and notes each change in edits.
type linker struct {
	graphSearch
	own     Query
	edits   edits
	changes int // the number of list changes recorded in edits

	near   [levels][]beamItem // the neighbour candidates that survey found, by level
	rivals []beamItem         // a buffer of candidates that compete for a list
	// The candidates of choose that are left, their distances to the vector, and those to the last choice.
	left         []uint32
	toOwn, toNew []float32
}

// setList truncates an adjacency list to keep links, appends the links in added, and records the change in l.edits.
func (l *linker) setList(layer int, slot uint32, keep int, added ...uint32) {
	l.x.layers[layer].set(slot, keep, added)
	l.edits.addChange(layer, slot, keep, added)
	l.changes++
}

// replaceList sets an adjacency list to links, and records only the suffix that differs in l.edits.
func (l *linker) replaceList(layer int, slot uint32, links []uint32) {
	old, keep := l.x.layers[layer].of(slot), 0
	for keep < min(len(old), len(links)) && old[keep] == links[keep] {
		keep++
	}
	if keep < max(len(old), len(links)) {
		l.setList(layer, slot, keep, links[keep:]...)
	}
}

// link inserts an unlinked vector into the graph, or chains it to an identical vector.
func (l *linker) link(slot uint32) {
	l.survey(slot, 0, levelOf(slot))
	if !l.joinTwin(slot) {
		l.enter(slot)
	}
}

// enter puts a vector into the graph, on all its levels, after survey.
func (l *linker) enter(slot uint32) {
	for level := range levelOf(slot) + 1 {
		l.connect(level, slot)
	}
	l.x.offerStart(slot)
}

// offerStart adds slot to the graph's entry points if its level is among the maxStarts highest.
func (x *Index) offerStart(slot uint32) {
	level, at := levelOf(slot), len(x.starts)
	for at > 0 && levelOf(x.starts[at-1]) < level {
		at--
	}
	if at < maxStarts {
		x.starts = slices.Insert(x.starts[:min(len(x.starts), maxStarts-1)], at, slot)
	}
}

// survey searches the graph for neighbour candidates of slot on levels low to high, and stores them in l.near.
func (l *linker) survey(slot uint32, low, high int) {
	l.x.store.PrepareSlot(l.query, slot)
	for level := range l.near {
		l.near[level] = l.near[level][:0]
	}
	size := min(max(l.x.effort, minEffort, int(l.x.layers[0].width)), maxEffort)
	if found := l.descend(slot, size, low, high); l.x.doomed.count == 0 || found >= size/4 {
		return
	}

	// Nearly all near vectors are about to be freed (doomed). Search again without them, because the new links must
	// suit the graph that remains.
	l.avoidsDoomed = true
	l.descend(slot, size, low, high)
	l.avoidsDoomed = false
	for level := low; level <= high; level++ {
		slices.Sort(l.near[level])
		l.near[level] = slices.Compact(l.near[level])
	}
}

// descend searches from the top of the graph down to level low with the given beam size, and adds slot's neighbour
// candidates on levels low to high to l.near. It returns the number of candidates after adding the last level's beam.
func (l *linker) descend(slot uint32, size, low, high int) (found int) {
	top := l.start(size)
	for level := max(top, high); level >= low; level-- {
		if level > high {
			l.walk(level, descentWidth)
			continue
		}
		// What the level above has found may be pushed out of the beam by one dense group. It stays a candidate, so
		// that a vector between groups gets links to several.
		l.rivals = append(l.rivals[:0], l.beam[:min(len(l.beam), farCandidates)]...)
		if level <= top {
			l.walk(level, size)
		}
		l.note(slot, level, l.beam)
		found = len(l.near[level])
		// The beam is sorted, so it still has every item that does not sort after its last one.
		isInBeam := func(it beamItem) bool { return it&^followed <= l.beam[len(l.beam)-1] }
		l.note(slot, level, slices.DeleteFunc(l.rivals, isInBeam))
	}
	return found
}

// note appends to l.near[level] the search results that are valid link targets for slot on that level.
func (l *linker) note(slot uint32, level int, found []beamItem) {
	for _, it := range found {
		other := it.slot()
		if other == slot {
			continue
		}

		isOnLevel := level == 0 || isOn(level, other)
		if isOnLevel && l.x.mayLeadTo(other) {
			l.near[level] = append(l.near[level], it&^followed)
		}
	}
}

// mayLeadTo reports whether a new link may lead to a slot.
func (x *Index) mayLeadTo(slot uint32) bool { return x.linked.has(slot) && !x.doomed.has(slot) }

// joinTwin chains slot to an identical vector, if survey found one, and reports whether it did. Only the first of
// several identical vectors is in the graph. Otherwise duplicates would fill each other's lists and every nearby
// search beam, making the vectors behind them unreachable.
func (l *linker) joinTwin(slot uint32) bool {
	if len(l.near[0]) == 0 {
		return false
	}

	head := l.near[0][0]
	// Quantization and the metric can give a vector a nonzero distance from itself. Two vectors count as identical if
	// they are no farther from each other than each is from itself.
	for _, one := range [...]uint32{slot, head.slot()} {
		if head.distance() > l.distancesFrom(one, []uint32{one})[0] {
			return false
		}
	}

	l.setList(0, slot, 0, slot)
	// twinLayer holds a singly linked list, in which slot is inserted directly after head.
	if next, exists := l.x.nextTwinIn(head.slot(), l.x.mayLeadTo); exists {
		l.setList(twinLayer, slot, 0, next)
	}
	l.setList(twinLayer, head.slot(), 0, slot)
	return true
}

// nextTwinIn follows the chain of duplicate vectors after slot, and returns the first for which isWanted is true.
func (x *Index) nextTwinIn(slot uint32, isWanted func(slot uint32) bool) (next uint32, exists bool) {
	for range x.linked.count { // bad edits may have made a ring
		if slot, exists = x.nextTwin(slot); !exists || isWanted(slot) {
			return slot, exists
		}
	}
	return 0, false
}

// connect links slot to a selection of the candidates in l.near[level], and adds the reverse links. Existing links are
// kept, except those to vectors that compaction is about to free.
func (l *linker) connect(level int, slot uint32) {
	var chosenMemory, linksMemory [maxWidth]uint32
	lists := &l.x.layers[level]
	chosen := l.choose(level, chosenMemory[:0], l.near[level], int(lists.width)/2)
	links := l.x.survivors(linksMemory[:0], level, slot)
	for _, to := range chosen {
		if len(links) < lists.most() && !slices.Contains(links, to) {
			links = append(links, to)
		}
	}
	l.replaceList(level, slot, links)

	// Searches find slot only through an incoming link. If no chosen neighbour keeps one, the first candidate with room
	// gets the link.
	isReached := false
	for _, from := range chosen {
		isReached = l.addLink(level, from, slot) || isReached
	}
	for _, it := range l.near[level] {
		if isReached {
			break
		}
		isReached = l.appendLink(level, it.slot(), slot)
	}
}

// survivors appends slot's neighbours on a level to links, omitting slot itself and vectors that compaction is about
// to free.
func (x *Index) survivors(links []uint32, level int, slot uint32) []uint32 {
	for _, to := range x.layers[level].of(slot) {
		if to != slot && x.mayLeadTo(to) {
			links = append(links, to)
		}
	}
	return links
}

// appendLink makes a link if its list has room, and reports whether the link is there.
func (l *linker) appendLink(level int, from, to uint32) bool {
	lists := &l.x.layers[level]
	list := lists.of(from)
	if slices.Contains(list, to) {
		return true
	}
	if len(list) == lists.most() {
		return false
	}
	l.setList(level, from, len(list), to)
	return true
}

// addLink adds a link between two slots. If the source's list is full, addLink selects its neighbours again with the
// new link as a candidate. It reports whether the link ends up in the list.
func (l *linker) addLink(level int, from, to uint32) bool {
	if l.appendLink(level, from, to) {
		return true
	}
	var memory [maxWidth]uint32
	links := append(l.x.survivors(memory[:0], level, from), to)
	if most := l.x.layers[level].most(); len(links) > most {
		links = l.choose(level, memory[:0], l.rank(from, links), most)
	}
	l.replaceList(level, from, links)
	return slices.Contains(links, to)
}

// rank returns slots in the order of their distances from a vector.
func (l *linker) rank(from uint32, slots []uint32) []beamItem {
	l.rivals = l.rivals[:0]
	for i, distance := range l.distancesFrom(from, slots) {
		l.rivals = append(l.rivals, newItem(distance, slots[i]))
	}
	slices.Sort(l.rivals)
	return l.rivals
}

// distancesFrom returns the distances between one stored vector and each of slots. The result is valid until the next
// call.
func (l *linker) distancesFrom(from uint32, slots []uint32) []float32 {
	l.toNew = resized(l.toNew, len(slots))
	l.x.store.SlotDistances(from, slots, l.toNew)
	l.work += l.x.store.ScanCost(len(slots))
	return l.toNew
}

// choose selects neighbours in diverse directions (the HNSW heuristic) and appends them to chosen. It takes the
// nearest candidate, and then each candidate that is not clearly nearer to an already selected neighbour than to the
// vector. candidates must be sorted by distance, and most is the maximum number to select.
func (l *linker) choose(level int, chosen []uint32, candidates []beamItem, most int) []uint32 {
	l.left, l.toOwn = resized(l.left, len(candidates)), resized(l.toOwn, len(candidates))
	left := l.left
	toOwn := l.toOwn
	share := float32(1)
	if level == 0 && l.x.options.Metric != IP { // whose distances have no zero
		share = clearlyNearer
	}
	for i, it := range candidates {
		left[i], toOwn[i] = it.slot(), share*it.distance()
	}

	// left holds the remaining candidates, and toOwn their scaled distances to the vector. Each round takes the first
	// candidate, and filters both slices in place.
	for ; len(left) > 0 && most > 0; most-- {
		chosen = append(chosen, left[0])
		n := 0
		for i, toNew := range l.distancesFrom(left[0], left[1:]) {
			left[n], toOwn[n] = left[i+1], toOwn[i+1]
			if toNew >= toOwn[n] {
				n++
			}
		}
		left, toOwn = left[:n], toOwn[:n]
	}
	return chosen
}
