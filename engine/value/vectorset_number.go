package value

import (
	"encoding/binary"
	"math"
)

// ParseComponent parses a vector component as Redis does: as a float64 that is then rounded to a float32. It returns
// false if the text is invalid or the result is not finite.
func ParseComponent(b []byte) (float32, bool) {
	if f, ok := parseShortDecimal(b); ok {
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

// tenths has 10 to the power of minus its index.
var tenths = [...]float64{
	1, 1e-1, 1e-2, 1e-3, 1e-4, 1e-5, 1e-6, 1e-7, 1e-8, 1e-9, 1e-10, 1e-11, 1e-12, 1e-13, 1e-14, 1e-15, 1e-16, 1e-17,
	1e-18, 1e-19, 1e-20, 1e-21, 1e-22, 1e-23, 1e-24, 1e-25, 1e-26, 1e-27, 1e-28, 1e-29, 1e-30,
}

// parseShortDecimal is the fast path for the usual components of embeddings, such as -0.012345678901234567 or 1.5e-05.
// A float has 29 bits less than a double, so a double that is wrong by a few steps gives the right float, unless it is
// about halfway between two. ok is false for these, and for any other text.
func parseShortDecimal(b []byte) (f float32, ok bool) {
	if len(b) == 0 {
		return 0, false
	}

	sign := 0 // no branch: half of the components are negative
	if b[0] == '-' {
		sign = 1
	}
	digits, i := readDigits(0, b, sign)
	if i == sign {
		return 0, false
	}

	places := 0
	if i < len(b) && b[i] == '.' {
		point := i
		digits, i = readDigits(digits, b, point+1)
		places = i - point - 1
	}

	if rest := b[i:]; len(rest) > 0 {
		hasExponentLength := len(rest) == 3 || len(rest) == 4 // "e-" and one or two digits
		if !hasExponentLength || rest[0]|0x20 != 'e' || rest[1] != '-' {
			return 0, false
		}
		exponent, end := readDigits(0, rest, 2)
		if end < len(rest) {
			return 0, false
		}
		places += int(exponent)
	}
	if places >= len(tenths) {
		return 0, false
	}

	const dropped, half, margin = 1<<29 - 1, 1 << 28, 16
	near := float64(digits) * tenths[places]
	// The unsigned subtraction wraps, so one comparison tests whether the dropped bits are within margin of half.
	if math.Float64bits(near)&dropped-(half-margin) <= 2*margin {
		return 0, false
	}
	return math.Float32frombits(math.Float32bits(float32(near)) | uint32(sign)<<31), true
}

// readDigits appends the digits from b[i] on to the number n, as far as it can take them, and returns where it stopped.
func readDigits(n int64, b []byte, i int) (int64, int) {
	const zeros, highHalves = 0x3030303030303030, 0xf0f0f0f0f0f0f0f0
	for ; i+8 <= len(b) && n < 1e10; i += 8 {
		w := binary.LittleEndian.Uint64(b[i:]) ^ zeros
		if (w|(w+0x0606060606060606))&highHalves != 0 {
			break
		}
		w = (w*10 + w>>8) & 0x00ff00ff00ff00ff // four numbers of two digits, then two of four, then one
		w = (w*100 + w>>16) & 0x0000ffff0000ffff
		n = n*1e8 + int64(uint32(w*10000+w>>32))
	}
	for ; i < len(b) && b[i]-'0' <= 9 && n < 1e17; i++ {
		n = n*10 + int64(b[i]-'0')
	}
	return n, i
}
