package vectorsets

import (
	"fmt"
	"testing"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// Two elements are stored. The first is replaced between the times 10 and 20, and the second is removed between the
// times 30 and 40. Each case is a VSIM reply at some time, which the checker must accept or reject.
func TestCheck(t *testing.T) {
	writes := []write{
		{place{0, 0}, vector{1}, 1, 2, false}, {place{0, 1}, vector{1, 1}, 3, 4, false},
		{place{0, 0}, vector{-1}, 10, 20, false}, {place{0, 1}, vector{}, 30, 40, false},
	}
	for name, c := range map[string]struct {
		at    time.Duration
		count int
		hits  []int
		right bool
	}{
		"all":               {5, 9, []int{0, 1}, true},
		"the nearest":       {5, 1, []int{0}, true},
		"old during":        {15, 9, []int{0, 1}, true},
		"new during":        {15, 9, []int{1, 2}, true},
		"one is lacking":    {5, 9, []int{0}, false},
		"not the nearest":   {5, 1, []int{1}, false},
		"out of order":      {5, 9, []int{1, 0}, false},
		"twice":             {15, 9, []int{0, 1, 2}, false},
		"before its write":  {5, 9, []int{1, 2}, false},
		"replaced is found": {25, 9, []int{0, 1}, false},
		"removed is found":  {45, 9, []int{1, 2}, false},
	} {
		var h History
		for i := range writes {
			h.written = append(h.written, &writes[i])
		}
		var reply respclient.Value
		for _, i := range c.hits {
			w := &writes[i]
			for _, text := range []string{w.name(), fmt.Sprint(w.vector.score(vector{1})), attributes(i)} {
				reply.Elems = append(reply.Elems, respclient.Value{Str: text})
			}
		}
		err := h.asks(&query{vector: vector{1}, count: c.count, begin: c.at}).Done(reply, c.at+1)
		if err == nil {
			err = h.Check(0)
		}
		if (err == nil) != c.right {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
