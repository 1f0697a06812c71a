package sizes

import (
	"fmt"
	"strconv"
	"strings"
)

// Row is one kind of data at one size.
type Row struct {
	Name     string
	Elements int // number of elements per key

	// command and element are the words of a request and of each element in it. KEY stands for a key of 16 bytes, COUNT
	// for the number of elements in the request, NUMBER for a scattered integer, and <n> for a unique text of n bytes.
	command, element string
	perRequest       int
	bytes            int // approximate size of an element, used to choose the number of keys
}

// Rows returns every combination of data type and size whose memory is measured.
func Rows() (rows []Row) {
	// add appends a row for each element count in sizes. The argument bytes is the approximate size of an element, and
	// Row describes the placeholders.
	add := func(name, command, element string, perRequest, bytes int, sizes ...int) {
		for _, n := range sizes {
			rows = append(rows, Row{name, n, command, element, min(n, perRequest), bytes})
		}
	}
	for _, n := range []int{16, 200, 5000} {
		add(fmt.Sprintf("string of %d bytes", n), "SET KEY", fmt.Sprintf("<%d>", n), 1, n, 1)
		add(fmt.Sprintf("string of %d bytes with TTL", n), "SETEX KEY 86400", fmt.Sprintf("<%d>", n), 1, n, 1)
	}
	const session = " user <10> created NUMBER address <14> token <100>"
	add("session hash", "HSET KEY"+session, "", 4, 60, 4)
	add("session hash with field TTLs", "HSETEX KEY EX 86400 FIELDS 4"+session, "", 4, 90, 4)
	add("hash", "HSET KEY", "<10> <20>", 20, 60, 5, 200, 20_000)
	add("hash of 100-byte values", "HSET KEY", "<10> <100>", 20, 150, 20, 20_000)
	add("hash with field TTLs", "HSETEX KEY EX 86400 FIELDS COUNT", "<10> <20>", 20, 100, 5, 200, 20_000)
	add("list", "RPUSH KEY", "<20>", 20, 25, 5, 200, 20_000)
	add("set", "SADD KEY", "<14>", 20, 40, 5, 200, 20_000)
	add("set of integers", "SADD KEY", "NUMBER", 20, 30, 5, 200, 20_000)
	add("sorted set", "ZADD KEY", "NUMBER <14>", 20, 80, 5, 400, 20_000)
	add("sorted set of 36-byte members", "ZADD KEY", "NUMBER <36>", 20, 110, 20_000)
	add("stream", "XADD KEY *", "kind <10> text <100>", 1, 800, 5)
	add("stream", "XADD KEY *", "kind <10> text <100>", 1, 140, 200, 20_000)
	return rows
}

// requests returns a generator of the requests that create the row's keys, starting at key number firstKey. The
// generator appends request i to buf.
func (r Row) requests(firstKey int) func(buf []byte, i int) []byte {
	command, element := strings.Fields(r.command), strings.Fields(r.element)
	padding, perKey := strings.Repeat("x", 1<<13), r.Elements/r.perRequest

	var text []byte
	appendWords := func(buf []byte, words []string, key, serial int) []byte {
		for _, word := range words {
			switch {
			case word == "KEY":
				// The offset gives every number 12 digits, and thus every key 16 bytes.
				text = strconv.AppendInt(append(text[:0], "key:"...), 1e11+int64(key), 10)
			case word == "COUNT":
				text = strconv.AppendInt(text[:0], int64(r.perRequest), 10)
			case word == "NUMBER":
				text = strconv.AppendUint(text[:0], uint64(scatter(uint32(serial))), 10)
			case word[0] == '<':
				// The word <n> stands for a unique text of n bytes.
				n := 0
				for _, digit := range word[1 : len(word)-1] {
					n = 10*n + int(digit-'0')
				}
				text = strconv.AppendInt(append(text[:0], 'e'), int64(serial), 10)
				text = append(text, padding[:n-len(text)]...)
			default:
				text = append(text[:0], word...)
			}
			buf = append(append(appendHeader(buf, '$', len(text)), text...), "\r\n"...)
		}
		return buf
	}

	return func(buf []byte, i int) []byte {
		key, serial := firstKey+i/perKey, firstKey*r.Elements+i*r.perRequest
		buf = appendWords(appendHeader(buf, '*', len(command)+r.perRequest*len(element)), command, key, serial)
		for j := range r.perRequest {
			buf = appendWords(buf, element, key, serial+j)
		}
		return buf
	}
}

func appendHeader(buf []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(buf, kind), int64(n), 10), "\r\n"...)
}

// scatter permutes the numbers below 2^31, so that distinct elements arrive in no order.
func scatter(n uint32) uint32 {
	for range 2 {
		n = n * 0x9e3779b1 & (1<<31 - 1)
		n ^= n >> 15
	}
	return n
}
