package bytekernel

// jones is the polynomial of Redis' CRC-64, with the highest power in the lowest bit.
const jones = 0x95ac9329ac4bc9b5

// timesX returns the polynomial r multiplied by x^n, modulo the CRC polynomial.
func timesX(r uint64, n int) uint64 {
	for range n {
		r = r>>1 ^ jones&-(r&1)
	}
	return r
}

// crcTables[k][c] is the checksum of the byte c followed by k zero bytes.
var crcTables = func() (t [8][256]uint64) {
	for c := range 256 {
		r := uint64(c)
		for k := range t {
			r = timesX(r, 8)
			t[k][c] = r
		}
	}
	return t
}()

// foldFactors are the CRC folding constants, which advance the two halves of a 16-byte lane by one block. Each
// exponent is one less than the distance in bits, because a carry-less product of bit-reflected numbers comes out
// multiplied by x.
var foldFactors = [2]uint64{timesX(1<<63, 8*block+64-1), timesX(1<<63, 8*block-1)}

// CRC64 updates sum with the bytes of b, using the CRC-64 of RDB files and DUMP payloads. The initial sum is 0, and
// neither input nor output is inverted.
func CRC64(sum uint64, b []byte) uint64 {
	if n := blocks(len(b)); n > block && canFold {
		var folded [block]byte // has the same checksum as the blocks
		fold(sum, b[:n], &foldFactors, &folded)
		sum, b = crcByTables(0, folded[:]), b[n:]
	}
	return crcByTables(sum, b)
}

func crcByTables(sum uint64, b []byte) uint64 {
	t := &crcTables
	for ; len(b) >= 8; b = b[8:] {
		w := sum ^ word(b, 0)
		sum = t[7][byte(w)] ^ t[6][byte(w>>8)] ^ t[5][byte(w>>16)] ^ t[4][byte(w>>24)] ^
			t[3][byte(w>>32)] ^ t[2][byte(w>>40)] ^ t[1][byte(w>>48)] ^ t[0][w>>56]
	}
	for _, c := range b {
		sum = t[0][byte(sum)^c] ^ sum>>8
	}
	return sum
}
