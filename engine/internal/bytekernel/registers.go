package bytekernel

import "bytes"

// Packed registers have 6 bits each, the first one in the lowest bits of the first byte. Unpacked registers have one
// byte each. The number of registers is a multiple of 4.

// MaxPacked merges HyperLogLog registers: it sets each byte of registers to the maximum of that byte and the
// corresponding 6-bit register in packed.
func MaxPacked(registers, packed []byte) {
	packed = packed[:len(registers)/4*3]
	i := blocks(len(registers))
	if i > 0 {
		maxPacked(registers[:i], packed)
	}
	for ; i < len(registers); i += 4 {
		p, r := packed[i/4*3:][:3], registers[i:][:4]
		r[0] = max(r[0], p[0]&63)
		r[1] = max(r[1], (p[0]>>6|p[1]<<2)&63)
		r[2] = max(r[2], (p[1]>>4|p[2]<<4)&63)
		r[3] = max(r[3], p[2]>>2)
	}
}

// Pack encodes HyperLogLog registers of one byte each into packed, with 6 bits each. REQUIRES: each register is below
// 64.
func Pack(packed, registers []byte) {
	packed = packed[:len(registers)/4*3]
	i := blocks(len(registers))
	if i > 0 {
		pack(registers[:i], packed)
	}
	for ; i < len(registers); i += 4 {
		p, r := packed[i/4*3:][:3], registers[i:][:4]
		p[0], p[1], p[2] = r[0]|r[1]<<6, r[1]>>2|r[2]<<4, r[2]>>4|r[3]<<2
	}
}

// Histogram adds the number of registers with the value v to counts[v]. REQUIRES: each register is below 64.
func Histogram(counts *[64]int, registers []byte) {
	if chosen == portable {
		for _, v := range registers {
			counts[v]++
		}
		return
	}
	// Registers have few different values, and bytes.Count is vectorized, so one pass per value is faster.
	for v, left := 0, len(registers); left > 0; v++ {
		n := bytes.Count(registers, []byte{byte(v)})
		counts[v] += n
		left -= n
	}
}
