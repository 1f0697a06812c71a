package stats

import (
	"cmp"
	"maps"
	"slices"
)

// Heaviest finds the keys with the largest total weight, in bounded memory, with the weighted Misra-Gries algorithm.
// When the table is full, the same amount is subtracted from every key's counter, and keys that reach zero are
// dropped. A key with more than 1/heaviestKept of the total weight is never missing.
type Heaviest struct {
	keys map[string]*weighed
}

type weighed struct {
	sum    int64 // the total weight since the key last entered the table
	credit int64
}

// Heavy is a key with its total weight. Sum may underestimate the true total, but never exceeds it.
type Heavy struct {
	Key string
	Sum int64
}

const (
	heaviestKept    = 1024
	heavyKeySizeMax = 512 // longer keys are truncated to this many bytes
)

// Add adds a weight to a key.
func (h *Heaviest) Add(key []byte, weight int64) {
	key = key[:min(len(key), heavyKeySizeMax)]
	w := h.keys[string(key)]
	if w == nil {
		if h.keys == nil {
			h.keys = map[string]*weighed{}
		} else if len(h.keys) == 2*heaviestKept {
			h.forgetHalf()
		}
		w = &weighed{}
		h.keys[string(key)] = w
	}
	w.sum += weight
	w.credit += weight
}

func (h *Heaviest) forgetHalf() {
	credits := make([]int64, 0, len(h.keys))
	for _, w := range h.keys {
		credits = append(credits, w.credit)
	}
	slices.Sort(credits)
	maps.DeleteFunc(h.keys, func(_ string, w *weighed) bool {
		w.credit -= credits[heaviestKept-1]
		return w.credit <= 0
	})
}

// Top returns n keys at most, the heaviest first.
func (h *Heaviest) Top(n int) []Heavy {
	all := make([]Heavy, 0, len(h.keys))
	for key, w := range h.keys {
		all = append(all, Heavy{key, w.sum})
	}
	slices.SortFunc(all, func(a, b Heavy) int { return cmp.Or(cmp.Compare(b.Sum, a.Sum), cmp.Compare(a.Key, b.Key)) })
	return all[:min(n, len(all))]
}
