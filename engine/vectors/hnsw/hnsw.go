// Package hnsw builds the HNSW (hierarchical navigable small world) graph that Redis needs to search a vector set that
// Foxtail exports in the RDB format.
//
// Redis loads the links of the graph unchanged, and never adds missing links. It requires bidirectional links without
// duplicates, in layers with a single entry point. A [vectors.Index] does not meet these requirements: its links are
// directed, new vectors are linked later, and a small index has no links. [Build] therefore creates a separate [Graph],
// which reuses the existing links and finds the others by search. The same arguments produce the same Graph on every
// node.
package hnsw

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/vectors"
)

const (
	layerBits = 4  // a layer has one in 16 of the nodes below it
	beamSize  = 64 // how many near nodes are looked for to choose the links of one
	mMax      = 32 // a greater M would cost more memory here than it brings
	knownMin  = 4  // with fewer links from the index, a node is searched for
)

// Source is the input of Build: the vectors and any links already known between them.
type Source struct {
	Store *vectors.Store
	Slots []uint32 // the slots of the vectors, without duplicates
	M     int      // the M parameter of the vector set, at least 4

	// Links appends the vectors that a slot is known to be near to; they must be among Slots. It may be nil.
	Links func(slot uint32, links []uint32) []uint32
	// Compared is called periodically with the number of vectors compared since the last call. Returning false aborts
	// the build. Compared may be nil.
	Compared func(vectors int) (goOn bool)
}

// Graph has nodes, numbered from 0, in layers. Node 0 is in all layers. On the lowest one each node can be reached from
// each other, and has up to 2*M+2 links; on the others it has up to M.
type Graph struct {
	slots  []uint32 // by node
	layers []layer
}

// layer holds the adjacency lists of one graph level, which contains the nodes 0 to len(edges)-1.
type layer struct {
	edges  [][]edge
	degree int // the maximum number of links per node
}

type edge struct {
	to       uint32
	distance float32
}

// Slot returns the Store slot that holds a node's vector.
func (g *Graph) Slot(node int) uint32 { return g.slots[node] }

// Level returns the highest layer that contains the given node.
func (g *Graph) Level(node int) (level int) {
	for level+1 < len(g.layers) && node < len(g.layers[level+1].edges) {
		level++
	}
	return level
}

// Links appends the nodes that a node is linked with on a layer.
func (g *Graph) Links(node, level int, links []uint32) []uint32 {
	for _, e := range g.layers[level].edges[node] {
		links = append(links, e.to)
	}
	return links
}

// Comparisons estimates the distance computations that Build needs for the given number of vectors without known
// links.
func Comparisons(vectors int) int { return vectors * min(vectors, 16*beamSize) }

// Bytes estimates the memory that Build needs for the given number of vectors and the HNSW parameter m.
func Bytes(vectors, m int) int { return vectors * (48 + 8*min(2*min(m, mMax), vectors)) }

// Build constructs the HNSW graph for the vectors of s. It returns nil if s.Compared aborts the build.
func Build(s Source) *Graph {
	b := builder{Source: s, Graph: Graph{slots: mixed(s.Slots)}, seenBy: make([]uint32, len(s.Slots))}
	m := min(s.M, mMax)
	// Each layer holds a prefix of the nodes of the layer below. The lowest layer allows twice as many links.
	for size, degree := len(s.Slots), 2*m; size > 1 || b.layers == nil; size, degree = size>>layerBits, m {
		l := layer{edges: make([][]edge, size), degree: min(degree, size)}
		room := make([]edge, size*l.degree)
		for i := range l.edges {
			l.edges[i] = room[i*l.degree:][:0:l.degree]
			if i%1024 == 1023 {
				b.count(64) // Setting up these lists takes about as long as 64 comparisons.
			}
		}
		b.layers = append(b.layers, l)
	}

	// A node needs no search if its links were copied from the source and it is only in the lowest layer.
	isKnown := b.takeOver()
	for node := 1; node < len(b.slots) && !b.ended; node++ {
		if !isKnown[node] || b.Level(node) > 0 {
			b.insert(uint32(node))
		}
	}
	b.joinParts()
	if b.ended {
		return nil
	}
	return &Graph{b.slots, b.layers}
}

// mixed returns a deterministic permutation of slots in which every prefix is an evenly spread sample of the input.
func mixed(slots []uint32) []uint32 {
	n := uint64(len(slots))
	stride := n * 618 / 1000
	for n > 1 && gcd(stride, n) != 1 {
		stride++
	}
	order := make([]uint32, n)
	for i := range n {
		order[i] = slots[i*stride%n]
	}
	return order
}

func gcd(a, b uint64) uint64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

type builder struct {
	Source
	Graph

	seenBy []uint32 // by node: the number of the last search that has compared it
	search uint32
	beam   []candidate // nearest first
	ended  bool

	nodes, asked []uint32
	distances    []float32
}

type candidate struct {
	edge
	followed bool
}

// measure returns the distances of a node from others. They are valid until the next call.
func (b *builder) measure(from uint32, nodes []uint32) []float32 {
	b.asked = b.asked[:0]
	for _, node := range nodes {
		b.asked = append(b.asked, b.slots[node])
	}
	b.distances = slices.Grow(b.distances[:0], len(nodes))[:len(nodes)]
	b.Store.SlotDistances(b.slots[from], b.asked, b.distances)
	b.count(len(nodes))
	return b.distances
}

func (b *builder) count(compared int) {
	b.ended = b.ended || b.Compared != nil && !b.Compared(compared)
}

// takeOver copies the links from Source.Links into the lowest layer as bidirectional edges, where there is room. It
// reports for each node whether the source had at least knownMin links.
func (b *builder) takeOver() (isKnown []bool) {
	isKnown = make([]bool, len(b.slots))
	if b.Source.Links == nil {
		return isKnown
	}

	nodeOf := make([]uint32, b.Store.Slots())
	for node, slot := range b.slots {
		nodeOf[slot] = uint32(node)
	}

	for node, slot := range b.slots {
		b.nodes = b.Source.Links(slot, b.nodes[:0])
		if isKnown[node] = len(b.nodes) >= knownMin; !isKnown[node] || b.ended {
			// Nothing was compared, but the caller still gets the chance to abort.
			b.count(0)
			continue
		}
		for i, to := range b.nodes {
			b.nodes[i] = nodeOf[to]
		}
		for i, distance := range b.measure(uint32(node), b.nodes) {
			b.layers[0].link(uint32(node), edge{b.nodes[i], distance})
		}
	}
	return isKnown
}

// insert links a node on all its layers. The nodes before it have their links.
func (b *builder) insert(node uint32) {
	b.nodes = append(b.nodes[:0], 0)
	b.beam = append(b.beam[:0], candidate{edge: edge{0, b.measure(node, b.nodes)[0]}})
	own := b.Level(int(node))
	for level := len(b.layers) - 1; level >= 0; level-- {
		l := &b.layers[level]
		if level > own {
			b.approach(l, node, beamSize/8)
		} else {
			b.approach(l, node, beamSize)
			b.choose(l, node)
		}
	}
}

// approach runs a beam search for node's nearest neighbours in layer l, starting from the current beam. size is the
// beam size.
func (b *builder) approach(l *layer, node uint32, size int) {
	// A node counts as seen if seenBy has the number of this search, so a new number clears all marks.
	b.search++
	b.seenBy[node] = b.search
	for i := range b.beam {
		b.beam[i].followed, b.seenBy[b.beam[i].to] = false, b.search
	}

	for next := 0; next < len(b.beam); {
		c := &b.beam[next]
		next++
		if c.followed {
			continue
		}

		c.followed, b.nodes = true, b.nodes[:0]
		for _, e := range l.edges[c.to] {
			if b.seenBy[e.to] != b.search {
				b.seenBy[e.to] = b.search
				b.nodes = append(b.nodes, e.to)
			}
		}

		for i, distance := range b.measure(node, b.nodes) {
			if len(b.beam) < size {
				b.beam = append(b.beam, candidate{})
			} else if distance >= b.beam[len(b.beam)-1].distance {
				continue
			}

			at := len(b.beam) - 1
			for ; at > 0 && b.beam[at-1].distance > distance; at-- {
				b.beam[at] = b.beam[at-1]
			}
			b.beam[at] = candidate{edge: edge{b.nodes[i], distance}}
			// If the new candidate lies before the cursor, the outer loop goes back to follow it.
			next = min(next, at)
		}
	}
}

// choose links node to the beam candidates that are nearer to node than to any neighbour already chosen, so that the
// links point in diverse directions. It then adds the nearest remaining candidates, up to half the layer's degree.
func (b *builder) choose(l *layer, node uint32) {
	wanted := (l.degree + 1) / 2
	b.nodes = b.nodes[:0]
	for _, c := range b.beam {
		if len(b.nodes) == wanted {
			break
		}
		isCovered := len(b.nodes) > 0 && slices.Min(b.measure(c.to, b.nodes)) <= c.distance
		if !isCovered && l.link(node, c.edge) {
			b.nodes = append(b.nodes, c.to)
		}
	}
	for i := 0; i < len(b.beam) && len(l.edges[node]) < wanted; i++ {
		l.link(node, b.beam[i].edge)
	}
}

// link joins two nodes both ways if there is room, or can be made, and reports whether they are linked.
func (l *layer) link(from uint32, e edge) bool {
	if slices.ContainsFunc(l.edges[from], func(other edge) bool { return other.to == e.to }) {
		return true
	}
	if !l.makeRoom(from, e) || !l.makeRoom(e.to, edge{from, e.distance}) {
		return false
	}
	l.join(from, e)
	return true
}

func (l *layer) join(from uint32, e edge) {
	l.edges[from] = append(l.edges[from], e)
	l.edges[e.to] = append(l.edges[e.to], edge{from, e.distance})
}

// makeRoom tries to make room at node for the edge wish, and reports whether there is room. A full node drops its
// longest edge to a neighbour that has enough other edges, but only if wish is shorter or its target has too few
// edges.
func (l *layer) makeRoom(node uint32, wish edge) bool {
	edges := l.edges[node]
	if len(edges) < l.degree {
		return true
	}

	enough, longest := l.degree/4, -1
	for i, e := range edges {
		if (longest < 0 || e.distance > edges[longest].distance) && len(l.edges[e.to]) > enough {
			longest = i
		}
	}
	if longest < 0 || edges[longest].distance <= wish.distance && len(l.edges[wish.to]) >= enough {
		return false
	}

	other := edges[longest].to
	l.edges[node] = slices.Delete(edges, longest, longest+1)
	l.edges[other] = slices.DeleteFunc(l.edges[other], func(e edge) bool { return e.to == node })
	return true
}

// joinParts makes the lowest layer connected, by linking the first node of each connected component to the preceding
// node. Redis finds the matches of a filter only by following links, however distant they are.
func (b *builder) joinParts() {
	l := &b.layers[0]
	b.search++
	for first := range uint32(len(b.slots)) {
		if b.seenBy[first] == b.search {
			continue
		}
		if first > 0 {
			l.join(first, edge{to: first - 1})
		}

		// A depth-first search marks the rest of the component as seen.
		b.seenBy[first] = b.search
		for open := append(b.nodes[:0], first); len(open) > 0; {
			node := open[len(open)-1]
			open = open[:len(open)-1]
			for _, e := range l.edges[node] {
				if b.seenBy[e.to] != b.search {
					b.seenBy[e.to], open = b.search, append(open, e.to)
				}
			}
			b.count(len(l.edges[node])) // Following an edge takes about as long as a comparison.
		}
	}
}
