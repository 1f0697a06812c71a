// Package slothash computes the hash from which Redis Cluster derives the slot of a key.
package slothash

import "bytes"

// Sum returns the CRC-16 of the key's hash tag, which is the text between its first braces, or of the whole key if the
// tag is missing or empty.
func Sum(key []byte) uint16 {
	if _, after, ok := bytes.Cut(key, []byte("{")); ok {
		if tag, _, ok := bytes.Cut(after, []byte("}")); ok && len(tag) > 0 {
			key = tag
		}
	}
	crc, t := uint16(0), &crc16
	for ; len(key) >= 8; key = key[8:] {
		crc = t[7][byte(crc>>8)^key[0]] ^ t[6][byte(crc)^key[1]] ^ t[5][key[2]] ^ t[4][key[3]] ^
			t[3][key[4]] ^ t[2][key[5]] ^ t[1][key[6]] ^ t[0][key[7]]
	}
	for _, b := range key {
		crc = crc<<8 ^ t[0][byte(crc>>8)^b]
	}
	return crc
}

// crc16 holds the slicing-by-8 tables: crc16[n][b] is the CRC of the byte b followed by n zero bytes. Every command
// hashes its keys, and processing eight bytes at a time is four times as fast.
var crc16 = func() (table [8][256]uint16) {
	for i := range 256 {
		crc := uint16(i) << 8
		for range 8 {
			carry := crc >> 15
			crc = crc<<1 ^ carry*0x1021
		}
		table[0][i] = crc
	}
	for n := 1; n < len(table); n++ {
		for i, crc := range table[n-1] {
			table[n][i] = crc<<8 ^ table[0][crc>>8]
		}
	}
	return table
}()
