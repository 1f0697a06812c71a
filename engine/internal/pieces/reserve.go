package pieces

import "unsafe"

// bytesPerStep is the number of bytes whose copying Reserve counts as one step of work. The number is small because
// page faults make a copy into new memory slow.
const bytesPerStep = 64

// Reserve returns s, prepared for an append of n elements. If a large slice has no room for them, Reserve copies the
// slice in pieces, and calls countSteps after each piece so that the caller can be suspended. A slice that stays small
// is returned unchanged, and grows by the append itself.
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
	if len(s)+n <= perPiece {
		return s
	}
	// Grow by a quarter, as append does. After one long append, there must still be room for short ones.
	grown := make([]T, 0, len(s)+max(n+perPiece/8, len(s)/4))
	for len(grown) < len(s) {
		grown = append(grown, s[len(grown):min(len(grown)+perPiece, len(s))]...)
		countSteps(pieceBytes / bytesPerStep)
	}
	return grown
}
