package client

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"unsafe"
)

// Kind is the type of a reply: its first byte on the wire.
type Kind byte

// The kinds of replies. An absent value is Null in RESP3; in RESP2 it is a Bulk
// or an Array with Value.Null set.
const (
	Status    Kind = '+'
	ErrorKind Kind = '-'
	Integer   Kind = ':'
	Bulk      Kind = '$'
	Array     Kind = '*'
	Null      Kind = '_'
	Double    Kind = ','
	Bool      Kind = '#'
	BulkError Kind = '!'
	Verbatim  Kind = '='
	BigNumber Kind = '('
	Map       Kind = '%'
	Set       Kind = '~'
	Push      Kind = '>'
)

// Value is a decoded reply.
type Value struct {
	Kind   Kind
	Null   bool    // the reply is a null, in either the RESP2 or the RESP3 encoding
	Str    string  // Status, errors, Bulk, Verbatim (without format), BigNumber; Double as it was sent
	Format string  // the format of a Verbatim reply, such as "txt"
	Int    int64   // Integer; Bool: 1 or 0
	Float  float64 // Double, which only RESP3 has; always 0 in the replies of a Client
	Elems  []Value // Array, Set, Push; Map: key, value, key, value...
	Attrs  []Value // the RESP3 attributes that preceded the reply: key, value...
}

// IsError tells whether the reply is an error; Str is its text.
func (v Value) IsError() bool { return v.Kind == ErrorKind || v.Kind == BulkError }

// Field returns the value for a name in a map, or in an array of alternating names and values. It returns a null Value
// if the name is missing.
func (v Value) Field(name string) Value {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		if v.Elems[i].Str == name {
			return v.Elems[i+1]
		}
	}
	return Value{Null: true}
}

// Limits of a decoded reply.
const (
	replyDepthMax = 64
	// DefaultReplySizeMax is the memory limit of ReadReply if the caller passes 0. It is above the size of the largest
	// value that a server stores.
	DefaultReplySizeMax = 1 << 30
	// valueSize is the memory that an element takes besides its bytes.
	valueSize = 128
	// trustedBytes is how much memory a reply gets for the lengths that it announces, before the data has arrived.
	trustedBytes = 1 << 20
	// The strings of an array that have at most shortBytes share allocations of sharedBytes. A caller that keeps one
	// such string keeps the whole allocation, which is therefore small.
	shortBytes, sharedBytes = 64, 512
)

// ErrReply is wrapped by every error about a malformed reply. The connection cannot be used after such an error.
var ErrReply = errors.New("malformed reply")

// ReadReply reads one reply. The memory it takes is bounded by sizeMax (0 means DefaultReplySizeMax), and a false
// length in the reply wastes only about 1 MiB. io.EOF means the stream ended between two replies, io.ErrUnexpectedEOF
// inside one.
func ReadReply(r *bufio.Reader, sizeMax int) (Value, error) {
	var v Value
	err := readReply(r, cmp.Or(sizeMax, DefaultReplySizeMax), &v)
	return v, err
}

// readReply is ReadReply without the copies of a Value. After an error, *v is zero.
func readReply(r *bufio.Reader, sizeMax int, v *Value) error {
	*v = Value{}
	if _, err := r.Peek(1); err != nil {
		return err
	}
	d := decoder{r: r, room: sizeMax, trusted: min(trustedBytes, sizeMax)}
	err := d.value(v, 0)
	if err != nil {
		*v = Value{}
	}
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

type decoder struct {
	r        *bufio.Reader
	room     int    // bytes this reply may still cost
	trusted  int    // what is left of trustedBytes for the elements of arrays
	elements int    // the elements that the reply has announced so far
	shared   []byte // the unused rest of an allocation for short strings
}

func (d *decoder) spend(n int) error {
	if n > d.room {
		return fmt.Errorf("%w: larger than allowed", ErrReply)
	}
	d.room -= n
	return nil
}

// value decodes the next value into v. REQUIRES: all fields of v except Kind are zero.
func (d *decoder) value(v *Value, depth int) error {
	if depth > replyDepthMax {
		return fmt.Errorf("%w: nested deeper than %d", ErrReply, replyDepthMax)
	}
	line, err := d.line()
	if err != nil {
		return err
	}
	if len(line) == 0 {
		return fmt.Errorf("%w: empty line", ErrReply)
	}

	v.Kind = Kind(line[0])
	rest := line[1:]
	switch v.Kind {
	case Status, ErrorKind, BigNumber:
		v.Str = "OK" // The most common status needs no allocation.
		if string(rest) != v.Str {
			v.Str = string(rest)
		}
	case Integer:
		v.Int, err = strconv.ParseInt(string(rest), 10, 64)
	case Null:
		v.Null = true
	case Double:
		v.Str = string(rest)
		v.Float, err = parseDouble(v.Str)
	case Bool:
		switch string(rest) {
		case "t":
			v.Int = 1
		case "f":
		default:
			err = fmt.Errorf("boolean %q", rest)
		}
	case Bulk, BulkError, Verbatim:
		return d.bulk(v, rest)
	case Array, Set, Push, Map, attribute:
		return d.aggregate(v, rest, depth)
	default:
		err = fmt.Errorf("type byte %q", line[0])
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrReply, err)
	}
	return nil
}

// attribute is the type byte of RESP3 attributes. Callers never see this Kind, because the decoder attaches attributes
// to the next value.
const attribute Kind = '|'

func parseDouble(s string) (float64, error) {
	switch s {
	case "inf":
		return math.Inf(1), nil
	case "-inf":
		return math.Inf(-1), nil
	case "nan", "-nan":
		return math.NaN(), nil
	}
	return strconv.ParseFloat(s, 64)
}

// line reads up to CRLF.
func (d *decoder) line() ([]byte, error) {
	var long []byte
	for {
		part, err := d.r.ReadSlice('\n')
		if err != nil && err != bufio.ErrBufferFull {
			return nil, err
		}
		if spent := d.spend(len(part)); spent != nil {
			return nil, spent
		}
		if err == nil && long == nil {
			return trimLine(part)
		}
		long = append(long, part...)
		if err == nil {
			return trimLine(long)
		}
	}
}

func trimLine(line []byte) ([]byte, error) {
	if n := len(line); n >= 2 && line[n-2] == '\r' {
		return line[:n-2], nil
	}
	return nil, fmt.Errorf("%w: line without CR", ErrReply)
}

func (d *decoder) size(digits []byte) (int, error) {
	n, err := strconv.Atoi(string(digits))
	if err != nil || n < -1 || n > math.MaxInt32 {
		return 0, fmt.Errorf("%w: length %.40q", ErrReply, digits)
	}
	return n, nil
}

func (d *decoder) bulk(v *Value, digits []byte) error {
	n, err := d.size(digits)
	if err != nil {
		return err
	}
	if n < 0 {
		v.Null = true
		return nil
	}
	if err := d.spend(n); err != nil {
		return err
	}

	b, err := d.read(n + 2)
	if err != nil {
		return err
	}
	if b[n] != '\r' || b[n+1] != '\n' {
		return fmt.Errorf("%w: bulk without CRLF", ErrReply)
	}
	b = b[:n]

	if v.Kind == Verbatim {
		if n < 4 || b[3] != ':' {
			return fmt.Errorf("%w: verbatim string without format", ErrReply)
		}
		v.Format, b = string(b[:3]), b[4:]
	}
	v.Str = unsafe.String(unsafe.SliceData(b), len(b)) // safe, because b has no other reference
	return nil
}

// read returns the next n bytes, in memory that nothing else uses.
func (d *decoder) read(n int) ([]byte, error) {
	const manyElements = 16
	var b []byte
	if n <= shortBytes && d.elements >= manyElements {
		if len(d.shared) < n {
			d.shared = make([]byte, sharedBytes)
		}
		b, d.shared = d.shared[:n:n], d.shared[n:]
	} else {
		b = make([]byte, min(n, trustedBytes))
	}

	// A longer buffer grows only as bytes arrive, so that a false length cannot cause a large allocation.
	for filled := 0; filled < n; {
		if filled == len(b) {
			b = append(make([]byte, 0, min(n, 2*filled)), b...)
			b = b[:cap(b)]
		}
		got, err := d.r.Read(b[filled:])
		filled += got
		if err != nil && filled < n {
			return nil, err
		}
	}
	return b, nil
}

func (d *decoder) aggregate(v *Value, digits []byte, depth int) error {
	n, err := d.size(digits)
	if err != nil {
		return err
	}
	if n < 0 {
		v.Null = true
		return nil
	}

	if v.Kind == Map || v.Kind == attribute {
		n *= 2
	}
	reserved := min(n, max(64, d.trusted/valueSize))
	d.trusted -= min(reserved*valueSize, d.trusted)
	d.elements += n
	elems := make([]Value, reserved)
	for i := range n {
		if err := d.spend(valueSize); err != nil {
			return err
		}
		if i == len(elems) {
			elems = append(make([]Value, 0, min(n, 2*i)), elems...)
			elems = elems[:cap(elems)]
		}
		if err := d.value(&elems[i], depth+1); err != nil {
			return err
		}
	}

	if v.Kind != attribute {
		v.Elems = elems
		return nil
	}

	// An attribute is not a value of its own, but annotates the value that follows.
	err = d.value(v, depth+1)
	v.Attrs = append(elems, v.Attrs...)
	return err
}

// AppendCommand appends a command to b, encoded as a RESP array of bulk strings.
func AppendCommand[T ~string | ~[]byte](b []byte, args ...T) []byte {
	b = strconv.AppendInt(append(b, '*'), int64(len(args)), 10)
	for _, arg := range args {
		b = strconv.AppendInt(append(b, "\r\n$"...), int64(len(arg)), 10)
		b = append(append(b, "\r\n"...), arg...)
	}
	return append(b, "\r\n"...)
}
