package jsondoc

import (
	"encoding/binary"
	"strings"
)

// The first byte of a packed name. A name has one packed form, so names are compared without being unpacked.
const (
	nameCoded = 176 // below it: the number of a common name. Up to 215: 1 to 40 bytes of codes of five bits
	namePlain = 216 // up to 254: 0 to 38 bytes as they are
	nameLong  = 255 // length as a varint, bytes as they are
)

// commonNames take one byte each. Their order is part of the snapshot format.
var commonNames = [nameCoded]string(strings.Fields(`
	id _id name type value key data text title content description status state code message metadata
	created_at updated_at createdAt updatedAt created updated timestamp time date version tags category
	user user_id userId username email phone password first_name last_name firstName lastName age gender
	address street city country zip location lat lon latitude longitude price amount currency quantity
	total count items item product product_id sku brand model color size weight stock rating score
	url image path source target label labels author body comment comments summary language role roles
	session_id sessionId thread_id checkpoint checkpoint_id checkpoint_ns parent_checkpoint_id parent_id
	channel channel_values channel_versions versions_seen task_id step writes blob messages kwargs
	additional_kwargs response_metadata tool_calls arguments args function prompt response usage tokens
	embedding vector document index namespace prefix order_id customer customer_id account active enabled
	settings config options properties attributes params payload event events action method result results
	error level priority start end duration expires_at token width height year number group owner
	company profile details info context input output children parent features format length unit uuid
	region host service in_stock discount notes subject sender from to`))

// commonSlots is a hash table with linear probing for commonNames. Each entry is a name's index plus one, or 0 if
// empty.
var commonSlots = func() (slots [1024]uint8) {
	for i, name := range commonNames {
		at := nameHash([]byte(name))
		for slots[at] != 0 {
			at = (at + 1) % len(slots)
		}
		slots[at] = uint8(i + 1)
	}
	return slots
}()

func nameHash(s []byte) int {
	word := uint32(s[0]) | uint32(s[len(s)/2])<<8 | uint32(s[len(s)-1])<<16 | uint32(len(s))<<24
	return int(word * 0x9e3779b1 >> 22)
}

// Names are compressed with 5-bit codes. A character of alphabets[0] takes one code. codeUpper and codeOther are
// escape codes that select alphabets[1] and alphabets[2] for the next code. Zero bits pad the last byte.
const (
	codeUpper = 30
	codeOther = 31
)

var alphabets = [3]string{
	"\x00abcdefghijklmnopqrstuvwxyz_-.",
	"ABCDEFGHIJKLMNOPQRSTUVWXYZ",
	"0123456789 :/@$#+",
}

// codes has the code of each character; 0: it has none.
var codes = func() (t [256]uint16) {
	for row, escape := range []uint16{0, codeUpper, codeOther} {
		for i, ch := range []byte(alphabets[row]) {
			t[ch] = escape<<5 | uint16(i)
		}
	}
	return t
}()

// packName appends the packed form of a name.
// The first byte selects the form: the index of a common name, 5-bit codes (from nameCoded), plain bytes (from
// namePlain), or plain bytes after a varint length (nameLong). In the two middle forms, the first byte also holds the
// length.
func packName(dst, s []byte) []byte {
	if len(s) > 0 {
		for at := nameHash(s); commonSlots[at] != 0; at = (at + 1) % len(commonSlots) {
			// A slot holds the name's index plus one, because 0 marks an empty slot.
			if i := commonSlots[at] - 1; commonNames[i] == string(s) {
				return append(dst, i)
			}
		}
	}

	start := len(dst)
	dst, ok := appendCodes(append(dst, 0), s)
	if n := len(dst) - start - 1; ok && n < len(s) && n <= namePlain-nameCoded {
		dst[start] = byte(nameCoded + n - 1)
		return dst
	}

	if len(s) < nameLong-namePlain {
		return append(append(dst[:start], byte(namePlain+len(s))), s...)
	}
	return append(appendHead(dst[:start], nameLong, len(s)), s...)
}

// appendCodes appends the 5-bit encoding of the name s to dst. It returns false if s is too long or contains a
// character without a code.
func appendCodes(dst, s []byte) (_ []byte, ok bool) {
	if 5*len(s) > 8*(namePlain-nameCoded) {
		return dst, false
	}
	var pending, bits uint
	for _, ch := range s {
		code, width := uint(codes[ch]), uint(5)
		if code == 0 {
			return dst, false
		} else if code >= 32 {
			// The character takes two codes, of which the first selects another alphabet.
			width = 10
		}
		pending = pending<<width | code
		for bits += width; bits >= 8; bits -= 8 {
			dst = append(dst, byte(pending>>(bits-8)))
		}
	}
	if bits > 0 {
		dst = append(dst, byte(pending<<(8-bits)))
	}
	return dst, true
}

// nameSize returns the length of the packed name with which b begins.
func nameSize(b []byte) int {
	if n := nameSizes[b[0]]; n != 0 {
		return int(n)
	}
	return sizeByVarint(b)
}

var nameSizes = func() (t [256]uint8) {
	for head := range nameLong {
		t[head] = uint8(1 + max(0, head-nameCoded+1))
		if head >= namePlain {
			t[head] = uint8(1 + head - namePlain)
		}
	}
	return t
}()

// plainName returns the bytes of a name that is kept as it is. REQUIRES: name[0] >= namePlain.
func plainName(name []byte) []byte {
	if name[0] < nameLong {
		return name[1:]
	}
	_, width := binary.Uvarint(name[1:])
	return name[1+width:]
}

// unpackName appends the name whose packed form is name.
func unpackName(dst, name []byte) []byte {
	switch {
	case name[0] < nameCoded:
		return append(dst, commonNames[name[0]]...)
	case name[0] >= namePlain:
		return append(dst, plainName(name)...)
	}

	// Decode the 5-bit codes. A code from codeUpper on selects the alphabet, row, for the next code only. Otherwise the
	// code 0 is padding.
	var pending, bits, row uint
	for _, b := range name[1:] {
		pending = pending<<8 | uint(b)
		for bits += 8; bits >= 5; bits -= 5 {
			switch code := pending >> (bits - 5) & 31; {
			case row > 0:
				dst, row = append(dst, alphabets[row][code]), 0
			case code >= codeUpper:
				row = 1 + code - codeUpper
			case code > 0:
				dst = append(dst, alphabets[0][code])
			}
		}
	}
	return dst
}
