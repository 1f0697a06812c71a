package rdbsize

import "testing"

// FuzzOf checks that, for any input, the work of Of and the size that it returns stay proportional to the input's
// length.
func FuzzOf(f *testing.F) {
	for kind := range byte(typeSetTimed + 1) {
		f.Add(append([]byte{kind}, "\x81\xff\xff\xff\xff\xff\xff\xff\xff\x01a\xc3\x01\x80\xff\xff\xff\xffx"...))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		steps := 0
		bytes, _ := Of(value, -2, func(n int) { steps += n })
		if steps > len(value) || bytes < 0 || bytes > valueBytes*(1+len(value)) {
			t.Errorf("%d bytes take %d steps, and have the bound %d", len(value), steps, bytes)
		}
	})
}
