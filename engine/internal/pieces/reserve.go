package pieces

import "unsafe"

// bytesPerStep is how many bytes Reserve copies for one step. A copy into new memory is slow because of page faults.
const bytesPerStep = 64

// Reserve returns s, prepared for an append of n elements. If that append would have to copy a large slice, Reserve
// makes the copy in pieces, and calls countSteps after each piece so that the caller can be suspended. A small slice is
// returned unchanged, and grows by the append itself.
//
// The calls of countSteps depend on the capacity of s, which may differ between nodes. They must not affect a result.
func Reserve[T any](s []T, n int, countSteps func(steps int)) []T {
	if cap(s)-len(s) >= n {
		return s
	}
	return grow(s, n, countSteps)
}

func grow[T any](s []T, n int, countSteps func(steps int)) []T {
	var element T
	perPiece := max(1, pieceBytes/int(unsafe.Sizeof(element)))
	if len(s) <= perPiece {
		return s
	}
	grown := make([]T, 0, max(len(s)+n, len(s)+len(s)/4)) // a quarter more, as append takes
	for len(grown) < len(s) {
		grown = append(grown, s[len(grown):min(len(grown)+perPiece, len(s))]...)
		countSteps(pieceBytes / bytesPerStep)
	}
	return grown
}
