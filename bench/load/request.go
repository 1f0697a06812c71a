package load

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/laurocaetano/foxtail/resp/client"
)

// A Command appends one request. It is called from one goroutine, which owns rnd.
type Command func(buf []byte, rnd *rand.Rand) []byte

// Key is a placeholder argument for NewRequest. It expands to "key:" and a twelve-digit number, which is the key
// format of redis-benchmark.
const Key = "key:" + number

// number stands for a number of twelve digits, as in redis-benchmark.
const number = "__rand_int__"

// Request is a pre-encoded command with twelve-digit number placeholders, which Append fills in for each use.
type Request struct {
	text    []byte
	numbers []int // offset in text of the end of each placeholder
}

// NewRequest makes a request of a command's arguments.
func NewRequest(args ...string) Request {
	r := Request{text: client.AppendCommand(nil, args...)}
	for {
		at := bytes.Index(r.text, []byte(number))
		if at < 0 {
			return r
		}
		copy(r.text[at:], "000000000000")
		r.numbers = append(r.numbers, at+len(number))
	}
}

// Append appends the encoded request to buf, and calls next for the value of each number placeholder.
func (r Request) Append(buf []byte, next func() int) []byte {
	start := len(buf)
	buf = append(buf, r.text...)
	for _, end := range r.numbers {
		for i, n := start+end-1, next(); n > 0; i, n = i-1, n/10 {
			buf[i] = byte('0' + n%10)
		}
	}
	return buf
}

// Random returns a Command that encodes args, with each number placeholder replaced by a random number below limit.
func Random(limit int, args ...string) Command {
	r := NewRequest(args...)
	return func(buf []byte, rnd *rand.Rand) []byte {
		return r.Append(buf, func() int { return rnd.IntN(limit) })
	}
}

// Set overwrites a random key with a value of size bytes.
func Set(keys, size int) Command { return Random(keys, "SET", Key, strings.Repeat("x", size)) }

// Get reads a random key.
func Get(keys int) Command { return Random(keys, "GET", Key) }

// tests maps the names of redis-benchmark's tests to their command templates.
var tests = map[string]string{
	"set": "SET key:__rand_int__ VALUE", "get": "GET key:__rand_int__", "incr": "INCR counter:__rand_int__",
	"lpush": "LPUSH mylist VALUE", "rpush": "RPUSH mylist VALUE", "lpop": "LPOP mylist", "rpop": "RPOP mylist", "lrange_100": "LRANGE mylist 0 99",
	"sadd": "SADD myset element:__rand_int__", "spop": "SPOP myset", "hset": "HSET myhash element:__rand_int__ VALUE",
	"zadd": "ZADD myzset __rand_int__ element:__rand_int__", "zpopmin": "ZPOPMIN myzset",
	"mset": "MSET" + strings.Repeat(" key:__rand_int__ VALUE", 10),
}

// arguments returns the command line of the named redis-benchmark test, with values of size bytes.
func arguments(test string, size int) []string {
	return strings.Fields(strings.ReplaceAll(tests[test], "VALUE", strings.Repeat("x", size)))
}

// Test returns a Command that generates the requests of the named redis-benchmark test.
func Test(name string, keys, size int) Command { return Random(keys, arguments(name, size)...) }

// once prefixes each request of command with "ONCE session number". A request may have at most six words without that
// prefix, because the array length is patched as a single digit.
func once(session string, numbers *atomic.Int64, command Command) Command {
	head := client.AppendCommand(nil, "ONCE", session, "0")
	head = head[:bytes.LastIndexByte(head, '$')]
	return func(buf []byte, rnd *rand.Rand) []byte {
		start := len(buf)
		buf = append(buf, head...)
		var digits [20]byte
		number := strconv.AppendInt(digits[:0], numbers.Add(1), 10)
		buf = append(append(strconv.AppendInt(append(buf, '$'), int64(len(number)), 10), '\r', '\n'), number...)
		// The inner request starts here. Its "*N" is removed below, and the CRLF that remains terminates the number.
		at := len(buf)
		buf = command(buf, rnd)
		buf[start+1] = buf[at+1] + 3
		return append(buf[:at], buf[at+2:]...)
	}
}
