package value

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/shortdecimal"
)

// ParseComponent parses a vector component as Redis does: as a float64 that is then rounded to a float32. It returns
// false if the text is invalid or the result is not finite.
func ParseComponent(b []byte) (float32, bool) {
	if f, ok := shortdecimal.Parse(b); ok {
		return f, true
	}
	f, ok := ParseFloat(b)
	if !ok || math.Abs(f) >= float32Overflow {
		return 0, false
	}
	return float32(max(-math.MaxFloat32, min(f, math.MaxFloat32))), true
}

// float32Overflow is the least number that is rounded to an infinite float.
const float32Overflow = 1<<128 - 1<<103
