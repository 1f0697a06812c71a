package ordered

// Groups is an immutable map from keys to Maps. The zero value is empty.
type Groups struct{ groups Map }

// Get returns the group of a key, which may be empty.
func (g Groups) Get(key string) Map {
	group, _ := g.groups.Get(key).(Map)
	return group
}

// With returns a copy of g in which the group at key maps name to value. A nil value removes the name.
func (g Groups) With(key, name string, value any) Groups {
	if group := g.Get(key).With(name, value); group.Len() > 0 {
		return Groups{g.groups.With(key, group)}
	}
	return Groups{g.groups.With(key, nil)}
}

// Prefixes yields the members of all groups whose key is a prefix of text. It does not allocate.
func (g Groups) Prefixes(text []byte, yield func(name string, value any) bool) {
	for {
		// floor is the greatest key <= text. Every key that is a prefix of text is also a prefix of floor.
		var floor *node
		for n := g.groups.root; n != nil; {
			if n.key <= string(text) {
				floor, n = n, n.right
			} else {
				n = n.left
			}
		}
		if floor == nil {
			return
		}

		common := 0
		for common < min(len(text), len(floor.key)) && text[common] == floor.key[common] {
			common++
		}

		if common == len(floor.key) {
			if !ascend(floor.value.(Map).root, "", yield) || common == 0 {
				return
			}
			// This key is done. Drop its last byte, so that the next round finds only shorter keys.
			common--
		}
		text = text[:common]
	}
}
