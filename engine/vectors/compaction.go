package vectors

import "slices"

// compaction is the progress of a compaction round, which frees the vectors that had been removed when it began. The
// progress is replicated, so a new leader resumes the round. Each stage is one pass over the slots, in many edits.
type compaction struct {
	stage compactionStage
	next  uint32 // slot
}

type compactionStage uint8

const (
	dooming  compactionStage = iota // removed vectors become doomed, and no new link leads to them
	mending                         // links are led around the doomed, whose own lists show the way
	emptying                        // nothing leads to the doomed any more, except their own lists, which are emptied
	freeing
)

func (x *Index) removedWord(slot uint32) uint64 { return x.linked.word(slot) &^ x.live.word(slot) }

func (x *Index) survivorWord(slot uint32) uint64 { return x.linked.word(slot) &^ x.doomed.word(slot) }

// compact does a slice of a round, with half of the limits: the other half is for waiting vectors.
func (w *worker) compact() {
	x := w.x
	if x.doomed.count == 0 {
		x.compaction = compaction{}
	}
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

// pass goes on with a stage, for the slots that word has, and reports whether the stage is over.
func (w *worker) pass(word func(slot uint32) uint64, do func(slot uint32)) bool {
	t := &w.x.compaction
	for slot := range slotsIn(t.next, w.x.slots, word) {
		do(slot)
		if w.passed++; w.passed >= w.vectors*passedPerVector || w.hasUsed(1) {
			t.next = slot + 1
			return false
		}
	}
	*t = compaction{stage: t.stage + 1}
	return true
}

// doom dooms a removed vector. If equal ones hang on it, the first live one of them takes its part in the graph.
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
			if x.offerStart(slot); len(x.starts) == maxStarts {
				lowest = levelOf(x.starts[maxStarts-1])
			}
		}
	}
}

// mend replaces the links of a slot that lead to doomed vectors.
func (w *worker) mend(slot uint32) {
	x := w.x
	for layer := range layersOf(slot) {
		list := x.layers[layer].of(slot)
		if !slices.ContainsFunc(list, x.doomed.has) {
			continue
		}
		if layer != twinLayer {
			w.leadAround(layer, slot)
		} else if next, exists := x.nextTwinIn(slot, x.mayLeadTo); exists {
			w.setList(layer, slot, 0, next)
		} else {
			w.setList(layer, slot, 0)
		}
	}
}

// leadAround replaces links to doomed vectors by some of what these lead to. A vector that loses most of its links may
// be the last of its region, so it searches for new ones.
func (w *worker) leadAround(level int, slot uint32) {
	var linksMemory, chosenMemory [maxWidth]uint32
	x, old := w.x, w.x.layers[level].of(slot)
	links := x.survivors(linksMemory[:0], level, slot)
	if 2*len(links) < len(old) {
		w.survey(slot, level, level)
		w.connect(level, slot)
		return
	}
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
