package keypick

// Inside the engine, a scan uses a wide cursor. Its low 32 bits are a position in hash order. In a partitioned database
// 0, the bits from SpaceShift on select the keyspace, and Own restricts the scan to one shard.
//
// From ShortLevel on, clients get a short cursor, which fits in 31 bits because many programs keep cursors in an int:
//
//	5 bits: all set | 1 bit: Own | 7 bits: the keyspace | 18 bits: the position divided by Grain
//
// A step therefore ends only at a multiple of Grain, and returns at least 1 in 262,144 elements on average.
//
// Any other number is still read as a wide cursor, so that an iteration continues across an upgrade. No encoding can
// keep the two forms apart entirely, because a wide cursor may be any number of 32 bits. The short form has few values
// for that reason: outside a partitioned database, 1 in 16,384 wide cursors looks like a short cursor. Half of those
// repeat elements, and the other half skip elements.
const (
	SpaceShift = 33
	Own        = 1 << 40

	ShortLevel = 7
	Grain      = hashes >> positionBits

	positionBits = 18
	prefixBits   = positionBits + 8
	prefix       = 1<<31 - 1<<prefixBits
)

// Shorten returns the short form of a wide cursor, whose position it rounds down. The end of a scan stays 0.
func Shorten(wide uint64) uint64 {
	if wide == 0 {
		return 0
	}
	return prefix | wide>>SpaceShift<<positionBits | wide%hashes/Grain
}

// Widen returns the wide form of a client's cursor, which may have either form.
func Widen(cursor uint64, isPartitioned bool) uint64 {
	space := (cursor - prefix) >> positionBits
	if cursor>>prefixBits != prefix>>prefixBits || space != 0 && !isPartitioned {
		return cursor
	}
	return space<<SpaceShift | cursor%(1<<positionBits)*Grain
}

// ScanElements runs one step of HSCAN, SSCAN or ZSCAN at a feature level, and returns the cursor for the client. scan
// visits count elements from a position on, and returns the hash of the next element, or 0 at the end.
func ScanElements(level int, cursor uint64, count int, scan func(position uint64, count int) uint64) uint64 {
	if level < ShortLevel {
		return scan(cursor, count)
	}
	next := scan(Widen(cursor, false), count-1)
	for end := grainEnd(next, Grain); next != 0 && next < end; {
		next = scan(next, 1)
	}
	return Shorten(next)
}

// grainEnd returns the first multiple of grain above hash. REQUIRES: grain is a power of two.
func grainEnd(hash, grain uint64) uint64 { return (hash | (grain - 1)) + 1 }
