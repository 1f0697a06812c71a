package lua

// length returns a border n: t[n] is not nil, and t[n+1] is nil (luaH_getn).
func (t *Table) length() int {
	j := len(t.array)
	if j > 0 && t.array[j-1] == nil {
		// The array part ends with nil, so a binary search finds a border inside the array part.
		i := 0
		for j-i > 1 {
			m := (i + j) / 2
			if t.array[m-1] == nil {
				j = m
			} else {
				i = m
			}
		}
		return i
	}

	if t.nodes == nil {
		return j
	}

	// The sequence may continue in the hash part. Doubling j finds a nil element, which bounds the binary search.
	i := j
	for j++; t.getInt(j) != nil; {
		i = j
		j *= 2
		if j > 1<<31-3 {
			// Lua falls back to a linear search when j approaches the limit of a C int.
			for i = 1; t.getInt(i) != nil; i++ {
				t.vm.step(1)
			}
			return i - 1
		}
	}

	for j-i > 1 {
		m := (i + j) / 2
		if t.getInt(m) == nil {
			j = m
		} else {
			i = m
		}
	}
	return i
}

// cursor iterates over a table in the same order as Lua's next function.
type cursor struct {
	t        *Table
	key, val Value  // key is nil before the first element and after the last
	hash     uint32 // of key, if that is a string
}

// advance moves to the next element. It returns false if the key is not in the table.
func (c *cursor) advance() bool {
	// from is the position after the current key. Positions count the array slots first, and then the hash nodes.
	t, from := c.t, 0
	if c.key != nil {
		if from = arrayIndex(c.key); from <= 0 || from > len(t.array) {
			n := t.find(c.key, c.hash)
			if n < 0 {
				c.key, c.val = nil, nil
				return false
			}
			from = len(t.array) + n + 1
		}
	}

	// Skipped empty positions are charged to the script's budget.
	i := from
	for ; i < len(t.array); i++ {
		if t.array[i] != nil {
			t.vm.step((i - from) / 4)
			c.key, c.val = t.vm.num(float64(i+1)), t.array[i]
			return true
		}
	}

	for n := i - len(t.array); n < len(t.nodes); n++ {
		if t.nodes[n].val != nil {
			t.vm.step((n + len(t.array) - from) / 4)
			c.key, c.val, c.hash = t.nodes[n].key, t.nodes[n].val, t.nodes[n].hash
			return true
		}
	}

	t.vm.step((len(t.array) + len(t.nodes) - from) / 4)
	c.key, c.val = nil, nil
	return true
}

// more moves the cursor to the next element and reports whether one exists. The table must not change during the
// iteration.
func (c *cursor) more() bool { return c.advance() && c.key != nil }

// next returns the key and value that follow a key; the first ones for nil, and nil after the last. ok
// is false if the key is not in the table.
func (t *Table) next(key Value) (k, v Value, ok bool) {
	c := cursor{t: t, key: key, hash: hashOf(key)}
	ok = c.advance()
	return c.key, c.val, ok
}
