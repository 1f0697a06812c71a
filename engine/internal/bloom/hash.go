package bloom

import "encoding/binary"

// hash is the pair from which double hashing derives all bit positions of an item.
type hash struct{ start, stride uint64 }

const (
	multiplier64 = 0xc6a4a7935bd1e995
	multiplier32 = 0x5bd1e995
	seed32       = 0x9747b28c
)

func (f *Filter) hashOf(item []byte) hash {
	if f.flags&flagHash64 != 0 {
		start := murmur64(item, multiplier64)
		return hash{start, murmur64(item, start)}
	}
	start := murmur32(item, seed32)
	return hash{uint64(start), uint64(murmur32(item, start))}
}

// tail decodes b, which has fewer than eight bytes, as a little-endian number.
func tail(b []byte) (n uint64) {
	for i, c := range b {
		n |= uint64(c) << (8 * i)
	}
	return n
}

// murmur64 is MurmurHash64A.
func murmur64(b []byte, seed uint64) uint64 {
	h := seed ^ uint64(len(b))*multiplier64
	for ; len(b) >= 8; b = b[8:] {
		word := binary.LittleEndian.Uint64(b) * multiplier64
		h = (h ^ (word^word>>47)*multiplier64) * multiplier64
	}
	if len(b) > 0 {
		h = (h ^ tail(b)) * multiplier64
	}
	h = (h ^ h>>47) * multiplier64
	return h ^ h>>47
}

// murmur32 is MurmurHash2, which filters from the first versions of the Redis module use.
func murmur32(b []byte, seed uint32) uint32 {
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		word := binary.LittleEndian.Uint32(b) * multiplier32
		h = h*multiplier32 ^ (word^word>>24)*multiplier32
	}
	if len(b) > 0 {
		h = (h ^ uint32(tail(b))) * multiplier32
	}
	h = (h ^ h>>13) * multiplier32
	return h ^ h>>15
}
