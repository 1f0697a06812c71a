package serial

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// graph is the dependency graph, in which an edge from A to B means that A must precede B. The first nodes are the
// transactions. The others are auxiliary nodes that reduce the number of edges, each representing a point in time or
// the longest read of a key.
type graph struct {
	transactions int
	next         [][]int32
}

func (g *graph) link(from, to int) {
	if from != to {
		g.next[from] = append(g.next[from], int32(to))
	}
}

// add returns a new node.
func (g *graph) add() int {
	g.next = append(g.next, nil)
	return len(g.next) - 1
}

// order builds the dependency graph of the transactions. If the graph has a cycle, it returns an error that describes
// the shortest cycle found.
func (h *history) order() error {
	g := &graph{transactions: len(h.all), next: make([][]int32, len(h.all), 2*len(h.all)+len(h.keys))}
	for _, k := range h.keys {
		h.linkKey(g, k)
	}
	h.linkReads(g)
	h.linkTimes(g)
	h.linkLines(g)

	var smallest []int
	for _, component := range g.components() {
		if c := h.smallest(g, component); smallest == nil || len(c) < len(smallest) {
			smallest = c
		}
	}
	if smallest == nil {
		return nil
	}
	return h.explain(smallest)
}

// linkKey adds edges between the transactions that appended to one list, in the order of their elements.
func (h *history) linkKey(g *graph, k *versions) {
	last := -1
	for _, a := range k.order {
		if a == nil {
			continue
		}
		if last >= 0 {
			g.link(last, a.by)
		}
		last = a.by
	}
}

// linkReads adds edges that order each read after the last append that it saw, and before the first append that it
// missed.
func (h *history) linkReads(g *graph) {
	after := map[*versions]int{} // nodes that come after the longest reads
	following := map[*versions][]int{}
	for _, k := range h.keys {
		// at[i] is the transaction of the first known append at position i or later, or -1 if there is none.
		next := -1
		at := make([]int, len(k.order)+1)
		for i := len(k.order); i >= 0; i-- {
			if i < len(k.order) && k.order[i] != nil {
				next = k.order[i].by
			}
			at[i] = next
		}
		following[k] = at

		if len(k.later) == 0 {
			continue
		}
		// The appends in k.later have unknown positions after the longest read. One auxiliary node precedes them all.
		after[k] = g.add()
		if k.read > 0 {
			g.link(k.order[k.read-1].by, after[k])
		}
		for _, t := range k.later {
			g.link(after[k], t)
		}
	}

	for i, t := range h.all {
		for _, op := range t.Ops {
			if op.Append != "" || !h.happened[i] {
				continue
			}

			k := h.keys[op.Key]
			n := len(op.List)
			if n > 0 {
				g.link(k.order[n-1].by, i)
			}
			if next := following[k][n]; next >= 0 {
				g.link(i, next)
			}
			if node, ok := after[k]; ok && n == k.read {
				g.link(i, node)
			}
		}
	}
}

// linkTimes adds the real-time order: each transaction follows all those that finished before it began. A chain of
// auxiliary nodes, one per end time, keeps the number of edges linear.
func (h *history) linkTimes(g *graph) {
	ends := h.byTime(func(t *Transaction) time.Duration { return t.End })
	moment := -1
	for _, i := range h.byTime(func(t *Transaction) time.Duration { return t.Begin }) {
		for len(ends) > 0 && h.all[ends[0]].End < h.all[i].Begin {
			next := g.add()
			if moment >= 0 {
				g.link(moment, next)
			}
			g.link(ends[0], next)
			moment = next
			ends = ends[1:]
		}
		if moment >= 0 {
			g.link(moment, i)
		}
	}
}

// linkLines adds edges between consecutive successful transactions of each connection. It skips those of unknown
// outcome, because they may take effect after later requests.
func (h *history) linkLines(g *graph) {
	last := map[int]int{}
	for i, t := range h.all {
		if t.Line == 0 || t.Outcome != Done {
			continue
		}
		if before, ok := last[t.Line]; ok {
			g.link(before, i)
		}
		last[t.Line] = i
	}
}

// components returns the strongly connected components with at least two nodes, using Tarjan's algorithm.
func (g *graph) components() (found [][]int) {
	index, low := make([]int, len(g.next)), make([]int, len(g.next)) // 0: not visited
	var stack []int
	visited := 0
	const left = int(^uint(0) >> 1)

	var visit func(n int)
	visit = func(n int) {
		visited++
		index[n], low[n] = visited, visited
		stack = append(stack, n)

		for _, m := range g.next[n] {
			if index[m] == 0 {
				visit(int(m))
			}
			low[n] = min(low[n], low[m])
		}
		if low[n] < index[n] {
			return
		}

		// n is the root of a component, which consists of n and all nodes above n on the stack.
		at := len(stack) - 1
		for stack[at] != n {
			at--
		}
		if len(stack)-at > 1 {
			found = append(found, slices.Clone(stack[at:]))
		}

		// The maximal low value replaces the usual on-stack flag: a node that has left the stack lowers no other node.
		for _, m := range stack[at:] {
			low[m] = left
		}
		stack = stack[:at]
	}

	for n := range g.next {
		if index[n] == 0 {
			visit(n)
		}
	}
	return found
}

const startsMax = 200 // limits the starting points of the search for a short cycle, to keep its time linear

// smallest returns the shortest cycle of transactions that a bounded search finds in a strongly connected component.
// It always finds one.
func (h *history) smallest(g *graph, component []int) (cycle []int) {
	inside := map[int]bool{}
	for _, n := range component {
		inside[n] = true
	}

	starts := 0
	for _, n := range component {
		// The nodes from g.transactions on are auxiliary nodes, not transactions.
		if n >= g.transactions {
			continue
		}
		for _, m := range g.next[n] { // most cycles have only two transactions
			if m := int(m); m < g.transactions && inside[m] && h.why(m, n) != nil {
				return []int{n, m}
			}
		}

		starts++
		if starts > startsMax {
			continue
		}
		if c := h.shorten(g.cycle(n, inside)); cycle == nil || len(c) < len(cycle) {
			cycle = c
		}
	}
	return cycle
}

// cycle returns a shortest path from the transaction start back to itself, using only the nodes in the set inside.
// Auxiliary nodes are omitted from the result.
func (g *graph) cycle(start int, inside map[int]bool) (cycle []int) {
	// This is a breadth-first search. The queue never runs empty, because inside is a strongly connected component.
	from := map[int]int{}
	for queue := []int{start}; ; queue = queue[1:] {
		n := queue[0]
		for _, m := range g.next[n] {
			m := int(m)
			if _, seen := from[m]; seen || !inside[m] {
				continue
			}
			from[m] = n
			queue = append(queue, m)
			if m != start {
				continue
			}

			// The search is back at start, and the predecessors in from give the path in reverse.
			for at := n; ; at = from[at] {
				if at < g.transactions {
					cycle = append(cycle, at)
				}
				if at == start {
					slices.Reverse(cycle)
					return cycle
				}
			}
		}
	}
}

// shorten removes from a dependency cycle each transaction whose successor also depends directly on its predecessor.
func (h *history) shorten(cycle []int) []int {
	for i := 0; i < len(cycle) && len(cycle) > 2; {
		if before, after := cycle[(i+len(cycle)-1)%len(cycle)], cycle[(i+1)%len(cycle)]; h.why(before, after) != nil {
			cycle = slices.Delete(cycle, i, i+1)
			i = 0
		} else {
			i++
		}
	}
	return cycle
}

// explain returns an error that names the anomaly of a dependency cycle, and lists its transactions and the reason for
// each edge.
func (h *history) explain(cycle []int) error {
	var s strings.Builder
	var kinds []string
	for i, n := range cycle {
		fmt.Fprintf(&s, "\n  T%d: %s", i+1, h.describe(n))
	}
	for i, n := range cycle {
		next := (i + 1) % len(cycle)
		r := h.why(n, cycle[next])
		kinds = append(kinds, r.kind)
		a, b := fmt.Sprint("T", i+1), fmt.Sprint("T", next+1)
		fmt.Fprintf(&s, "\n  %s came before %s: %s", a, b, strings.NewReplacer("<a>", a, "<b>", b).Replace(r.text))
	}
	slices.Sort(kinds)
	what := contradictions[strings.Join(kinds, " ")]
	if what == "" {
		what = fmt.Sprintf("%d transactions can't have happened in any serial order", len(cycle))
	}
	return fmt.Errorf("%s:%s", what, s.String())
}
