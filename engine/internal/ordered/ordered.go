// Package ordered has an immutable map that is ordered by its keys. A change takes logarithmic time and returns a new
// map, which shares all other nodes with the old one. So a snapshot or a savepoint keeps a map without copying it.
//
// The map is a treap whose priorities are hashes of the keys. Maps with the same keys therefore have the same shape,
// which lets Diff skip their common parts. No result depends on that shape.
//
// Values are interfaces, because a generic type would be compiled again in every package that can reach it.
package ordered

import "hash/maphash"

// seed randomizes the treap's priorities, so that clients cannot choose keys that unbalance the tree.
var seed = maphash.MakeSeed()

// Map maps strings to comparable values other than nil. The zero value is empty. Any goroutine may read a Map.
type Map struct {
	root *node
	size int
}

type node struct {
	key         string
	value       any
	priority    uint64
	left, right *node
}

func (n *node) isAbove(other *node) bool {
	return n.priority > other.priority || n.priority == other.priority && n.key < other.key
}

func (n *node) over(left, right *node) *node {
	if n.left == left && n.right == right {
		return n
	}
	return &node{n.key, n.value, n.priority, left, right}
}

// Len returns the number of keys.
func (m Map) Len() int { return m.size }

// Get returns the value of a key; nil if there is none.
func (m Map) Get(key string) any {
	for n := m.root; n != nil; {
		switch {
		case key == n.key:
			return n.value
		case key < n.key:
			n = n.left
		default:
			n = n.right
		}
	}
	return nil
}

// With returns a copy of m in which key maps to value. A nil value removes the key.
func (m Map) With(key string, value any) Map {
	switch old := m.Get(key); {
	case old == value:
		return m
	case value == nil:
		return Map{remove(m.root, key), m.size - 1}
	case old == nil:
		m.size++
	}
	return Map{insert(m.root, &node{key: key, value: value, priority: maphash.String(seed, key)}), m.size}
}

func insert(n, added *node) *node {
	switch {
	case n == nil:
	case n.key == added.key:
		added.left, added.right = n.left, n.right
	case added.isAbove(n):
		added.left, added.right = split(n, added.key)
	case added.key < n.key:
		return n.over(insert(n.left, added), n.right)
	default:
		return n.over(n.left, insert(n.right, added))
	}
	return added
}

// split divides the tree n into trees with the keys less than and greater than key. n must not contain key.
func split(n *node, key string) (below, above *node) {
	if n == nil {
		return nil, nil
	}
	if n.key < key {
		below, above = split(n.right, key)
		return n.over(n.left, below), above
	}
	below, above = split(n.left, key)
	return below, n.over(above, n.right)
}

// remove returns a copy of the tree n without key. n must contain key.
func remove(n *node, key string) *node {
	switch {
	case key == n.key:
		return join(n.left, n.right)
	case key < n.key:
		return n.over(remove(n.left, key), n.right)
	}
	return n.over(n.left, remove(n.right, key))
}

func join(below, above *node) *node {
	switch {
	case below == nil:
		return above
	case above == nil:
		return below
	case below.isAbove(above):
		return below.over(below.left, join(below.right, above))
	}
	return above.over(join(below, above.left), above.right)
}

// Ascend calls yield for each entry with key >= from, in key order, until yield returns false. It reports whether the
// iteration ran to the end.
func (m Map) Ascend(from string, yield func(key string, value any) bool) bool {
	return ascend(m.root, from, yield)
}

// All yields all keys in order.
func (m Map) All(yield func(key string, value any) bool) { ascend(m.root, "", yield) }

func ascend(n *node, from string, yield func(string, any) bool) bool {
	for ; n != nil; n = n.right {
		if n.key >= from && (!ascend(n.left, from, yield) || !yield(n.key, n.value)) {
			return false
		}
	}
	return true
}

// Diff calls f, in order, for the keys whose values differ between two maps. The value of an absent key is nil. If
// one map was made from the other, the time depends on the changes and not on the size.
func Diff(a, b Map, f func(key string, inA, inB any)) { diff(a.root, b.root, f) }

// diff calls f, in key order, for each key whose value differs between the treaps a and b, with nil for a missing
// value. Shared subtrees are skipped. If the roots have different keys, the key with the higher priority is missing
// from the other treap, because it would be the root there too.
func diff(a, b *node, f func(string, any, any)) {
	switch {
	case a == b:
	case a != nil && b != nil && a.key == b.key:
		diff(a.left, b.left, f)
		if a.value != b.value {
			f(a.key, a.value, b.value)
		}
		diff(a.right, b.right, f)
	case b == nil || a != nil && a.isAbove(b):
		below, above := split(b, a.key)
		diff(a.left, below, f)
		f(a.key, a.value, nil)
		diff(a.right, above, f)
	default:
		below, above := split(a, b.key)
		diff(below, b.left, f)
		f(b.key, nil, b.value)
		diff(above, b.right, f)
	}
}
