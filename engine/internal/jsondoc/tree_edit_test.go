package jsondoc

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

func (n *node) nodes() int {
	count := 1
	for _, kid := range n.kids {
		count += kid.nodes()
	}
	return count
}

// An object that loses most of its members also loses most of its nodes, and still finds the other members.
func TestTreeMergesNodesAfterDeletions(t *testing.T) {
	smallTrees(t, 256, 8)
	r, owner := rand.New(rand.NewPCG(1, 1)), new(token)
	stepOf := func(i int) step { return step{name: packName(nil, []byte(strconv.Itoa(i)))} }
	first := builder{owner: owner, limit: runMax()}
	first.add(entry{stepOf(0).name, 0, NullValue})
	object, has := first.tree(Object, 1).t, map[int]bool{0: true}
	for _, percent := range []int{100, 2, 50, 1} {
		for _, i := range r.Perm(6000) {
			if wanted := i == 0 || r.IntN(100) < percent; wanted != has[i] {
				object = owner.ownTree(object)
				object.edit(stepOf(i), map[bool]change{true: put, false: remove}[wanted], NullValue)
				has[i] = wanted
			}
		}
		checkNode(t, object.root)
		for i, wanted := range has {
			if object.root.get(stepOf(i)).exists() != wanted {
				t.Fatalf("at %d percent, member %d is found: %v", percent, i, !wanted)
			}
		}
		if nodes, size := object.root.nodes(), object.root.size; nodes > size/(runMax()/8) {
			t.Errorf("at %d percent, %d bytes are in %d nodes", percent, size, nodes)
		}
	}
}
