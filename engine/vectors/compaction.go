package vectors

import "slices"

// compaction is the progress of a compaction round, which frees the vectors that had been removed when it began. The
// progress is replicated, so a new leader resumes the round. Each stage is one pass over the slots, in many edits.
type compaction struct {
	stage compactionStage
	next  uint32 // the slot at which the stage resumes
}

type compactionStage uint8

const (
	dooming  compactionStage = iota // mark removed vectors as doomed, so no new link points to them
	mending                         // replace links to doomed vectors with links to their neighbours
	emptying                        // clear the doomed vectors' own lists, the last links to them
	freeing
)

func (x *Index) removedWord(slot uint32) uint64 { return x.linked.word(slot) &^ x.live.word(slot) }

func (x *Index) survivorWord(slot uint32) uint64 { return x.linked.word(slot) &^ x.doomed.word(slot) }

// compact advances the current compaction round. It uses at most about half of the work limits, leaving the other half
// for linking new vectors.
func (w *worker) compact() {
	x := w.x
	if x.doomed.count == 0 {
		x.compaction = compaction{}
	}

	// A round marks the removed vectors as doomed, redirects the links to them, clears their own links, and frees their
	// slots. Each stage is one pass over the slots, and may take many calls.
	switch x.compaction.stage {
	case dooming:
		if w.pass(func(slot uint32) uint64 { return x.removedWord(slot) &^ x.doomed.word(slot) }, w.doom) {
			w.chooseStarts()
		}
	case mending:
		w.pass(x.survivorWord, w.mend)
	case emptying:
		w.pass(x.doomed.word, func(slot uint32) {
			for layer := range layersOf(slot) {
				w.replaceList(layer, slot, nil)
			}
		})
	case freeing:
		x.starts = slices.DeleteFunc(x.starts, x.doomed.has) // only bad edits leave any
		w.freeAll(x.doomed.word)
	}
}

// pass resumes the current compaction stage by calling do for each slot in a set, until the work limit is reached.
// word returns the set's bitmap word for a slot. pass reports whether the stage is complete.
func (w *worker) pass(word func(slot uint32) uint64, do func(slot uint32)) bool {
	t := &w.x.compaction
	for slot := range slotsIn(t.next, w.x.slots, word) {
		do(slot)
		w.passed++
		if w.passed >= w.vectors*passedPerVector || w.hasUsed(1) {
			t.next = slot + 1
			return false
		}
	}
	*t = compaction{stage: t.stage + 1}
	return true
}

// doom marks a removed vector to be freed by the current compaction round. If duplicates are chained to the vector,
// the first live duplicate takes its place in the graph.
func (w *worker) doom(slot uint32) {
	x := w.x
	x.doomed.add(slot)
	w.edits.doomed = append(w.edits.doomed, slot)
	if x.isFollower(slot) {
		return
	}
	if heir, exists := x.nextTwinIn(slot, x.live.has); exists && x.linked.has(heir) && x.isFollower(heir) {
		w.survey(heir, 0, levelOf(heir))
		w.enter(heir)
	}
}

func (w *worker) chooseStarts() {
	x := w.x
	x.starts = x.starts[:0]
	lowest := -1 // level that a start must be above
	for slot := range slotsIn(0, x.slots, x.survivorWord) {
		if levelOf(slot) > lowest && !x.isFollower(slot) {
			x.offerStart(slot)
			if len(x.starts) == maxStarts {
				lowest = levelOf(x.starts[maxStarts-1])
			}
		}
	}
}

// mend replaces the links from slot to vectors that the current compaction round will free.
func (w *worker) mend(slot uint32) {
	x := w.x
	for layer := range layersOf(slot) {
		list := x.layers[layer].of(slot)
		if !slices.ContainsFunc(list, x.doomed.has) {
			continue
		}
		if layer != twinLayer {
			w.bypassDoomed(layer, slot)
		} else if next, exists := x.nextTwinIn(slot, x.mayLeadTo); exists {
			w.setList(layer, slot, 0, next)
		} else {
			w.setList(layer, slot, 0)
		}
	}
}

// bypassDoomed replaces slot's links to vectors that are about to be freed with links to some of their neighbours. A
// vector that loses most of its links may be the last of its region, so a graph search finds new neighbours for it.
func (w *worker) bypassDoomed(level int, slot uint32) {
	var linksMemory, chosenMemory [maxWidth]uint32
	x, old := w.x, w.x.layers[level].of(slot)
	links := x.survivors(linksMemory[:0], level, slot)
	if 2*len(links) < len(old) {
		w.survey(slot, level, level)
		w.connect(level, slot)
		return
	}

	// The visited list collects the candidates without duplicates. Its first item is slot itself, which is left out.
	w.begin(0)
	w.skip(slot)
	w.visit(links)
	for _, to := range old {
		if x.doomed.has(to) {
			w.visit(x.survivors(chosenMemory[:0], level, to))
		}
	}
	candidates := w.visited[1:]
	w.work += len(candidates) * stepBytes

	kept := len(links)
	for _, to := range w.choose(level, chosenMemory[:0], w.rank(slot, candidates), len(old)) {
		if len(links) < len(old) && !slices.Contains(links, to) {
			links = append(links, to)
		}
	}

	w.replaceList(level, slot, links)
	for _, from := range links[kept:] {
		if isOn(level, from) { // bad edits may lead to another level
			w.appendLink(level, from, slot)
		}
	}
}
