package longdouble

import "strconv"

// Replier is the part of the engine's Reply that ReplyDigits needs.
type Replier interface {
	Proto() int
	BulkString(s string)
	Double(f float64)
}

// ReplyDigits replies with a finite number that may have more digits than a double. In RESP3, a Replier without the
// method Decimal gets the nearest double.
func ReplyDigits(r Replier, digits string) {
	if exact, ok := r.(interface{ Decimal(string) }); ok {
		exact.Decimal(digits)
	} else if r.Proto() == 2 {
		r.BulkString(digits)
	} else {
		f, _ := strconv.ParseFloat(digits, 64) // The text is a valid number, and excess digits are rounded.
		r.Double(f)
	}
}
